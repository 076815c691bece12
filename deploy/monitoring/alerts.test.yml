# When each alarm is raised, and when not: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a program that does not answer is reported after five minutes, and other programs are not
    interval: 1m
    input_series:
      - { series: 'up{job="quorate-node",instance="node:7880"}', values: "1x9 0x20" }
      - { series: 'up{job="quorate-coordinator",instance="log:8080"}', values: "1x30" }
      - { series: 'up{job="other",instance="other:80"}', values: "0x30" }
    alert_rule_test:
      - { alertname: QuorateDown, eval_time: 14m, exp_alerts: [] }
      - alertname: QuorateDown
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate-node, instance: "node:7880" }
            exp_annotations:
              summary: "quorate-node at node:7880 does not answer"
              description: "Read the end of its log, and start it again. It continues where it was."

  - name: a node that does no work for ten minutes is reported with the reason, and a short pause is not
    interval: 1m
    input_series:
      - { series: 'quorate_node_problem{instance="node:7880",part="clock"}', values: "0x4 1x20" }
      - { series: 'quorate_node_problem{instance="node:7880",part="feed"}', values: "1x4 0x20" }
      - { series: 'quorate_problem{instance="log:8080",part="index"}', values: "0x4 1x20" }
      - { series: 'quorate_problem{instance="log:8080",part="checkpoint"}', values: "1x4 0x20" }
    alert_rule_test:
      - { alertname: QuorateNodeDoesNotWork, eval_time: 14m, exp_alerts: [] }
      - alertname: QuorateNodeDoesNotWork
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "node:7880", part: clock }
            exp_annotations:
              summary: "The node at node:7880 does not do its work: clock"
              description: "http://node:7880/readyz says why, and what to do."
      - alertname: QuorateCoordinatorIsNotReady
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "log:8080", part: index }
            exp_annotations:
              summary: "The coordinator at log:8080 does not do its work: index"
              description: "http://log:8080/readyz says why, and what to do."

  - name: a watch that keeps failing is reported once and with its ecosystem, and one failed poll is not
    interval: 1m
    input_series:
      - { series: 'quorate_node_watch_failing_seconds{instance="node:7880",ecosystem="npm"}', values: "0+60x30" }
      - { series: 'quorate_node_watch_failing_seconds{instance="node:7880",ecosystem="pypi"}', values: "0x30" }
      - { series: 'quorate_node_problem{instance="node:7880",part="watch"}', values: "0x14 1x15" }
      - { series: 'quorate_node_watch_failing_seconds{instance="other:7880",ecosystem="npm"}', values: "0x15 60+60x9 0x5" }
      - { series: 'quorate_node_problem{instance="other:7880",part="watch"}', values: "0x30" }
    alert_rule_test:
      - { alertname: QuorateNodeIsBlind, eval_time: 14m, exp_alerts: [] }
      - { alertname: QuorateNodeDoesNotWork, eval_time: 29m, exp_alerts: [] }
      - alertname: QuorateNodeIsBlind
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "node:7880", ecosystem: npm }
            exp_annotations:
              summary: "The node at node:7880 sees no new releases of npm"
              description: "Its watch keeps failing, so a hijacked release would pass unseen. `quorate-node watch status` says why."

  - name: jobs that keep failing are reported if nothing is signed beside them
    interval: 1m
    input_series:
      - { series: 'quorate_node_postponed_jobs_total{instance="node:7880"}', values: "0+1x40" }
      - { series: 'quorate_node_results_total{instance="node:7880",outcome="identical"}', values: "7x40" }
      - { series: 'quorate_node_postponed_jobs_total{instance="busy:7880"}', values: "0+1x40" }
      - { series: 'quorate_node_results_total{instance="busy:7880",outcome="identical"}', values: "0+1x40" }
      - { series: 'quorate_node_results_total{instance="busy:7880",outcome="different"}', values: "0x40" }
    alert_rule_test:
      - { alertname: QuorateNodeGetsNoResults, eval_time: 10m, exp_alerts: [] }
      - alertname: QuorateNodeGetsNoResults
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, instance: "node:7880" }
            exp_annotations:
              summary: "The jobs of the node at node:7880 keep failing, and it signs nothing"
              description: "A forge or a registry may be down, or refuse the node. `quorate-node queue` has the reasons."

  - name: a certificate is reported two weeks before its end, and no more once it has ended
    interval: 1m
    input_series:
      - { series: 'quorate_node_certificate_end_timestamp_seconds{instance="node:7880"}', values: "1213200x180" } # 14 days and 1 hour
      - { series: 'quorate_node_certificate_end_timestamp_seconds{instance="old:7880"}', values: "1800x180" }
    alert_rule_test:
      - { alertname: QuorateNodeCertificateEnds, eval_time: 59m, exp_alerts: [] }
      - alertname: QuorateNodeCertificateEnds
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: warning, instance: "node:7880" }
            exp_annotations:
              summary: "The certificate of the node at node:7880 ends in 13d 23h 0m 0s"
              description: "Renew it with `quorate-node operator certify`. Without a valid certificate the node signs nothing."

  - name: a job that waits for more than a day is reported
    interval: 1m
    input_series:
      - { series: 'quorate_node_oldest_job_seconds{instance="node:7880"}', values: "82800+60x90" } # 23 hours
    alert_rule_test:
      - { alertname: QuorateNodeQueueIsStuck, eval_time: 1h, exp_alerts: [] }
      - alertname: QuorateNodeQueueIsStuck
        eval_time: 75m
        exp_alerts:
          - exp_labels: { severity: warning, instance: "node:7880" }
            exp_annotations:
              summary: "A job of the node at node:7880 has waited for 1d 0h 15m 0s"
              description: "`quorate-node queue` lists the jobs with their failures. If none has failed, the node is too slow for what it watches."

  - name: a new verdict that needs attention is reported for an hour, and older ones are not
    interval: 1m
    input_series:
      - { series: 'quorate_attention_verdicts_total{instance="log:8080"}', values: "7x60 8x120" }
    alert_rule_test:
      - { alertname: QuorateArtifactNeedsAttention, eval_time: 59m, exp_alerts: [] }
      - alertname: QuorateArtifactNeedsAttention
        eval_time: 62m
        exp_alerts:
          - exp_labels: { severity: warning, instance: "log:8080" }
            exp_annotations:
              summary: "A new verdict of the coordinator at log:8080 needs attention"
              description: "http://log:8080/api/v1/verdicts?attention=true lists it first. docs/incident.md says how to find who is affected."
      - { alertname: QuorateArtifactNeedsAttention, eval_time: 125m, exp_alerts: [] }

  - name: refused results are reported if somebody may have forged them
    interval: 1m
    input_series:
      - { series: 'quorate_rejected_total{instance="log:8080",reason="bad-signature"}', values: "0x9 1x20" }
      - { series: 'quorate_rejected_total{instance="log:8080",reason="fork"}', values: "0x30" }
      - { series: 'quorate_rejected_total{instance="log:8080",reason="gap"}', values: "0+1x30" }
    alert_rule_test:
      - { alertname: QuorateForgedResults, eval_time: 9m, exp_alerts: [] }
      - alertname: QuorateForgedResults
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, instance: "log:8080", reason: bad-signature }
            exp_annotations:
              summary: "The coordinator at log:8080 refuses results: bad-signature"
              description: "The lines `results refused` in its log have the details. A key may be stolen, or a data folder copied: ask the operator."

  - name: a checkpoint that stands still while results arrive is reported, but not in a log without witnesses or without results
    interval: 1m
    input_series:
      - { series: 'quorate_log_size{job="c",instance="stuck:8080"}', values: "5+1x60" }
      - { series: 'quorate_witnessed_log_size{job="c",instance="stuck:8080"}', values: "5+1x5 10x60" }
      - { series: 'quorate_witness_answers_total{job="c",instance="stuck:8080",outcome="cosigned"}', values: "5+1x5 10x60" }
      - { series: 'quorate_witness_answers_total{job="c",instance="stuck:8080",outcome="unreachable"}', values: "0+4x60" }
      - { series: 'quorate_log_size{job="c",instance="quiet:8080"}', values: "5x60" }
      - { series: 'quorate_witnessed_log_size{job="c",instance="quiet:8080"}', values: "5x60" }
      - { series: 'quorate_witness_answers_total{job="c",instance="quiet:8080",outcome="cosigned"}', values: "0+1x60" }
      - { series: 'quorate_log_size{job="c",instance="alone:8080"}', values: "5+1x60" }
      - { series: 'quorate_witnessed_log_size{job="c",instance="alone:8080"}', values: "0x60" }
      - { series: 'quorate_witness_answers_total{job="c",instance="alone:8080",outcome="cosigned"}', values: "0x60" }
    alert_rule_test:
      - { alertname: QuorateCheckpointStandsStill, eval_time: 14m, exp_alerts: [] }
      - alertname: QuorateCheckpointStandsStill
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: critical, job: c, instance: "stuck:8080" }
            exp_annotations:
              summary: "The coordinator at stuck:8080 publishes no new checkpoint"
              description: "Too few witnesses cosign, so clients see no new results. `quorate_witness_answers_total` counts their answers. Ask their operators, or name other witnesses."

  - name: a backup that lags has its own alert
    interval: 1m
    input_series:
      - { series: 'quorate_problem{instance="log:8080",part="backup"}', values: "0x4 1x20" }
    alert_rule_test:
      - { alertname: QuorateBackupLags, eval_time: 4m, exp_alerts: [] }
      - { alertname: QuorateCoordinatorIsNotReady, eval_time: 20m, exp_alerts: [] }
      - alertname: QuorateBackupLags
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "log:8080", part: backup }
            exp_annotations:
              summary: "The backup of the coordinator at log:8080 is behind or has stopped"
              description: "The log would end if the coordinator lost its disk now. Check `quorate log mirror --follow` on the backup machine: its log says why it fails."

  - name: a receiver that accepts no alert for half an hour is reported, and a short failure is not
    interval: 1m
    input_series:
      - { series: 'quorate_alert_failed_attempts{instance="log:8080",receiver="team"}', values: "0x4 1+1x60" }
      - { series: 'quorate_alert_failed_attempts{instance="log:8080",receiver="mail"}', values: "1x20 0x60" }
    alert_rule_test:
      - { alertname: QuorateAlertsDoNotArrive, eval_time: 34m, exp_alerts: [] }
      - alertname: QuorateAlertsDoNotArrive
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, instance: "log:8080", receiver: team }
            exp_annotations:
              summary: "team does not accept alerts of the coordinator at log:8080"
              description: "The lines `an alert is sent again` in its log say why. Nothing is lost: the alerts follow, in order, once the receiver accepts them."

  - name: trouble with workers is reported, and a node that has invited none is not
    interval: 1m
    input_series:
      - { series: 'quorate_node_workers{instance="node:7880"}', values: "3x4 0x40" }
      - { series: 'quorate_node_workers{instance="new:7880"}', values: "0x45" }
      - { series: 'quorate_node_worker_shut_out{instance="node:7880",worker="one"}', values: "0x4 1x40" }
      - { series: 'quorate_node_worker_shut_out{instance="node:7880",worker="two"}', values: "0x45" }
      - { series: 'quorate_node_leases_lost_total{instance="node:7880"}', values: "0+1x45" }
      - { series: 'quorate_node_second_builds_total{instance="node:7880",outcome="unconfirmed"}', values: "0x4 1x40" }
      - { series: 'quorate_node_second_builds_total{instance="node:7880",outcome="agreed"}', values: "0+1x45" }
      - { series: 'quorate_node_queue_errors_total{instance="node:7880"}', values: "0x4 1+1x40" }
      - { series: 'quorate_node_queue_errors_total{instance="new:7880"}', values: "0x4 1x40" }
    alert_rule_test:
      - { alertname: QuorateNodeHasNoWorkers, eval_time: 14m, exp_alerts: [] }
      - alertname: QuorateNodeHasNoWorkers
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "node:7880" }
            exp_annotations:
              summary: "No worker is connected to the node at node:7880"
              description: "Their logs say why. Jobs wait, unless the node builds itself."
      - { alertname: QuorateWorkerIsShutOut, eval_time: 4m, exp_alerts: [] }
      - alertname: QuorateWorkerIsShutOut
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "node:7880", worker: "one" }
            exp_annotations:
              summary: "The node at node:7880 has shut out worker one"
              description: "`quorate-node workers list` names the packages on which it was alone. Examine that machine before you invite it again."
      - { alertname: QuorateLeasesAreLost, eval_time: 5m, exp_alerts: [] }
      - alertname: QuorateLeasesAreLost
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, instance: "node:7880" }
            exp_annotations:
              summary: "Workers of the node at node:7880 keep falling silent during builds"
              description: "The jobs go to other workers. Look for workers that run out of memory, and for a network that fails."
      - { alertname: QuorateFindingIsNotConfirmed, eval_time: 4m, exp_alerts: [] }
      - alertname: QuorateFindingIsNotConfirmed
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "node:7880", outcome: "unconfirmed" }
            exp_annotations:
              summary: "The node at node:7880 cannot have a finding built again"
              description: "The finding may flag a release, and is not signed until then. `quorate-node queue` names it. Connect more workers."
      - { alertname: QuorateQueueDatabaseFails, eval_time: 14m, exp_alerts: [] }
      - alertname: QuorateQueueDatabaseFails
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "node:7880" }
            exp_annotations:
              summary: "The node at node:7880 cannot use the database of its queue"
              description: "Its log says why. No job is lost, and none is built."

  - name: one failover is not reported, but many are, and so is a log without a sequencer
    interval: 1m
    input_series:
      - { series: 'quorate_sequencer{job="log",instance="a:8080"}', values: "1x4 0x40" }
      - { series: 'quorate_sequencer{job="log",instance="b:8080"}', values: "0x4 1x14 0x25" }
      - { series: 'quorate_takeovers_total{job="log",instance="a:8080"}', values: "0x4 1x14 2+1x25" }
      - { series: 'quorate_takeovers_total{job="log",instance="b:8080"}', values: "0x4 1x14 2+1x25" }
    alert_rule_test:
      - { alertname: QuorateNoSequencer, eval_time: 19m, exp_alerts: [] }
      - alertname: QuorateNoSequencer
        eval_time: 22m
        exp_alerts:
          - exp_labels: { severity: critical, job: "log" }
            exp_annotations:
              summary: "No front end of log sequences"
              description: "No result is accepted. The logs of the front ends say why. Nodes send their results again."
      - { alertname: QuorateFailoversRepeat, eval_time: 19m, exp_alerts: [] }
      - alertname: QuorateFailoversRepeat
        eval_time: 35m
        exp_alerts:
          - exp_labels: { severity: warning, job: "log" }
            exp_annotations:
              summary: "The sequencer of log keeps changing"
              description: "Each change pauses the log for some seconds. Look for front ends that crash, and for a slow database or bucket."
