# Alarms for nodes and coordinators. docs/monitoring.md says how to use them; alerts.test.yml shows when each one is raised.
groups:
  - name: quorate
    rules:
      - alert: QuorateDown
        expr: up{job=~"quorate-.*"} == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} at {{ $labels.instance }} does not answer"
          description: "Read the end of its log, and start it again. It continues where it was."

  - name: quorate-node
    rules:
      - alert: QuorateNodeDoesNotWork
        expr: quorate_node_problem{part!="watch"} == 1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The node at {{ $labels.instance }} does not do its work: {{ $labels.part }}"
          description: "http://{{ $labels.instance }}/readyz says why, and what to do."

      - alert: QuorateNodeIsBlind
        expr: quorate_node_watch_failing_seconds > 0 and on (job, instance) quorate_node_problem{part="watch"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The node at {{ $labels.instance }} sees no new releases of {{ $labels.ecosystem }}"
          description: "Its watch keeps failing, so a hijacked release would pass unseen. `quorate-node watch status` says why."

      - alert: QuorateNodeGetsNoResults
        expr: >-
          increase(quorate_node_postponed_jobs_total[30m]) >= 3
          and on (job, instance) sum by (job, instance) (increase(quorate_node_results_total[30m])) == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The jobs of the node at {{ $labels.instance }} keep failing, and it signs nothing"
          description: "A forge or a registry may be down, or refuse the node. `quorate-node queue` has the reasons."

      - alert: QuorateNodeCertificateEnds
        expr: 0 < quorate_node_certificate_end_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate of the node at {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: "Renew it with `quorate-node operator certify`. Without a valid certificate the node signs nothing."

      - alert: QuorateNodeQueueIsStuck
        expr: quorate_node_oldest_job_seconds > 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A job of the node at {{ $labels.instance }} has waited for {{ $value | humanizeDuration }}"
          description: "`quorate-node queue` lists the jobs with their failures. If none has failed, the node is too slow for what it watches."

  - name: quorate-coordinator
    rules:
      - alert: QuorateCoordinatorIsNotReady
        expr: quorate_problem{part!="backup"} == 1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The coordinator at {{ $labels.instance }} does not do its work: {{ $labels.part }}"
          description: "http://{{ $labels.instance }}/readyz says why, and what to do."

      - alert: QuorateBackupLags
        expr: quorate_problem{part="backup"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The backup of the coordinator at {{ $labels.instance }} is behind or has stopped"
          description: "The log would end if the coordinator lost its disk now. Check `quorate log mirror --follow` on the backup machine: its log says why it fails."

      - alert: QuorateArtifactNeedsAttention
        expr: increase(quorate_attention_verdicts_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A new verdict of the coordinator at {{ $labels.instance }} needs attention"
          description: "http://{{ $labels.instance }}/api/v1/verdicts?attention=true lists it first. docs/incident.md says how to find who is affected."

      - alert: QuorateForgedResults
        expr: increase(quorate_rejected_total{reason=~"bad-signature|fork"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The coordinator at {{ $labels.instance }} refuses results: {{ $labels.reason }}"
          description: "The lines `results refused` in its log have the details. A key may be stolen, or a data folder copied: ask the operator."

      - alert: QuorateCheckpointStandsStill
        expr: |
          quorate_log_size > quorate_witnessed_log_size
            and changes(quorate_witnessed_log_size[10m]) == 0
            and on (job, instance) sum by (job, instance) (increase(quorate_witness_answers_total[10m])) > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The coordinator at {{ $labels.instance }} publishes no new checkpoint"
          description: "Too few witnesses cosign, so clients see no new results. `quorate_witness_answers_total` counts their answers. Ask their operators, or name other witnesses."

      - alert: QuorateAlertsDoNotArrive
        expr: quorate_alert_failed_attempts > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.receiver }} does not accept alerts of the coordinator at {{ $labels.instance }}"
          description: "The lines `an alert is sent again` in its log say why. Nothing is lost: the alerts follow, in order, once the receiver accepts them."

  - name: quorate-scale
    rules:
      - alert: QuorateNodeHasNoWorkers
        expr: quorate_node_workers == 0 and on (job, instance) quorate_node_worker_shut_out
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "No worker is connected to the node at {{ $labels.instance }}"
          description: "Their logs say why. Jobs wait, unless the node builds itself."

      - alert: QuorateWorkerIsShutOut
        expr: quorate_node_worker_shut_out == 1
        labels: { severity: critical }
        annotations:
          summary: "The node at {{ $labels.instance }} has shut out worker {{ $labels.worker }}"
          description: "`quorate-node workers list` names the packages on which it was alone. Examine that machine before you invite it again."

      - alert: QuorateLeasesAreLost
        expr: increase(quorate_node_leases_lost_total[1h]) > 10
        labels: { severity: warning }
        annotations:
          summary: "Workers of the node at {{ $labels.instance }} keep falling silent during builds"
          description: "The jobs go to other workers. Look for workers that run out of memory, and for a network that fails."

      - alert: QuorateFindingIsNotConfirmed
        expr: increase(quorate_node_second_builds_total{outcome="unconfirmed"}[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "The node at {{ $labels.instance }} cannot have a finding built again"
          description: "The finding may flag a release, and is not signed until then. `quorate-node queue` names it. Connect more workers."

      - alert: QuorateQueueDatabaseFails
        expr: increase(quorate_node_queue_errors_total[5m]) > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The node at {{ $labels.instance }} cannot use the database of its queue"
          description: "Its log says why. No job is lost, and none is built."

      - alert: QuorateNoSequencer
        expr: max by (job) (quorate_sequencer) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No front end of {{ $labels.job }} sequences"
          description: "No result is accepted. The logs of the front ends say why. Nodes send their results again."

      - alert: QuorateFailoversRepeat
        expr: max by (job) (increase(quorate_takeovers_total[1h])) > 10
        labels: { severity: warning }
        annotations:
          summary: "The sequencer of {{ $labels.job }} keeps changing"
          description: "Each change pauses the log for some seconds. Look for front ends that crash, and for a slow database or bucket."
