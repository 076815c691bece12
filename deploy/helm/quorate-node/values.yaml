# Made by `deploy/packages/build image`, and pushed to a registry that the cluster reads.
image: registry.example/quorate:0.1.0
# The names of secrets with the login for that registry.
imagePullSecrets: []

# An existing service account for the node, workers and front ends. Default: that of the namespace. Its token is not mounted.
serviceAccountName: ""

# A proxy for HTTP and HTTPS, for all pods.
proxy:
  # Such as http://proxy.example:3128.
  url: ""
  # Hosts and domains that are reached directly, besides this release's services, `.svc` and `.cluster.local`.
  except: []

# More variables for all pods, such as [{ name: PIP_INDEX_URL, value: "https://registry.example/simple" }].
env: []

# The operator's name in policies.
name: ""

# An invitation to a network, as `quorate-coordinator invite` prints it after `--join`. It is valid once, and used at the first
# start. Without one, the node is in no network.
join: ""

# Packages to rebuild whenever they are released, such as "pkg:pypi/click".
watch: []
# Registries to follow whole, such as ["pypi"]. That takes many workers.
feeds: []

# More sections of node.toml, such as `[registry.npm]` or `[watch.pypi]`.
sections: ""

# Whether repositories without a mirror are cloned from their forge: "clone" or "never". With "never", their releases get no result.
gitDirect: clone
# Mirror rules, such as "https://github.com/=https://git.example/{owner}/{name}". They are stored at the first start.
gitMirrors: []

# A file of this name must lie in the kubelet's `seccomp` folder on each machine. It is `/usr/share/quorate-node/seccomp.json` in
# the image. An empty name: the pod runs without a profile.
seccompProfile: quorate.json
# The AppArmor profile of pods that build. Machines with Ubuntu 24.04 or later need "quorate", loaded as docs/deploy.md says.
# An empty name: they run unconfined.
appArmorProfile: ""

# Feed, keys and cache. Never give the volume of one node to another.
disk: 40Gi
storageClassName: null

# One build needs up to 4 GiB. No control group inside the pod limits it, so this is the limit.
resources:
  requests: { cpu: "1", memory: 1Gi }
  limits: { memory: 5Gi }

nodeSelector: {}
tolerations: []

# Pods that build for the node, which then builds nothing itself. Each has the disk and the resources above. docs/scale.md
workers:
  # The secret RELEASE-workers needs the line of each, under the name of its pod: RELEASE-worker-0 and so on. Three settle any dispute.
  count: 0
  # The name of a claim that many pods can write, for downloads. Its file system must support idmapped mounts, which NFS does not.
  sharedCache: ""

# The node's queue in PostgreSQL. The secret RELEASE-queue has `password`.
queue:
  # Such as postgresql://quorate@db.example/queue. Empty: the queue is files.
  url: ""
  # Whether that secret has `authority.pem`, for the server's certificate.
  ownAuthority: false

# A coordinator on PostgreSQL and a bucket, as the service RELEASE-coordinator. Without `name`, the release has no node.
# The secret RELEASE-coordinator has `log.key`, `password` and `s3-secret`.
frontEnds:
  count: 0
  # The name of the log, as given to `quorate-coordinator init`.
  origin: ""
  # Where others reach it. Default: the service, inside the cluster.
  address: ""
  # Such as postgresql://quorate@db.example/quorate.
  postgres: ""
  # Such as s3://quorate/log, and its server. Default: Amazon's.
  bucket: ""
  endpoint: ""
  region: us-east-1
  accessKeyId: ""
  # Whether that secret has `authority.pem`, for the certificates of both servers.
  ownAuthority: false
  # Operators who join are added to it. Later changes: `quorate-coordinator policy --set`.
  firstPolicy: |
    version = 5
    threshold = "majority"
  # More sections of coordinator.toml, such as receivers of alerts.
  sections: ""
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 2Gi }

# The webhook `quorate gate admission`, for namespaces with the label `quorate/admission: enabled`. Without `name`, the release has no node.
# The config map RELEASE-admission needs `policy.toml`. docs/images.md
admission:
  enabled: false
  # The coordinator, such as https://quorate.example.
  server: ""
  # Admits everything, and warns of what would be refused. With `false`, the policy's mode holds. It has no effect with `url`.
  observe: true
  # Each keeps its own audits.
  count: 2
  # More options, such as ["--strict", "--registry", "apt=https://registry.example/debian"].
  options: []
  # A secret of the type kubernetes.io/dockerconfigjson, with the logins for your images.
  pullSecret: ""
  # The namespaces whose pods' own pull secrets are used. The webhook gets the right to read EVERY secret there by its name.
  pullSecretsOf: []
  # Who may reach the webhook, as the peers of a NetworkPolicy: the API servers, and whatever reads /metrics. Empty: everybody.
  # `pullSecretsOf` needs it. Such as [{ ipBlock: { cidr: 192.0.2.0/28 } }].
  callers: []
  # Docker's credential helpers, for registries whose logins expire. `credHelpers` in `pullSecret` says which registry has which.
  credentialHelpers:
    # An image of yours with `cp`, and the paths of the programs in it, such as [/bin/docker-credential-ecr-login].
    image: ""
    programs: []
  # For workload identity: annotations of the service account RELEASE-admission, labels of the pods, and more variables.
  serviceAccountAnnotations: {}
  podLabels: {}
  env: []
  # An existing service account in place of RELEASE-admission.
  serviceAccountName: ""
  # An existing secret of the type kubernetes.io/tls, for the host RELEASE-admission.NAMESPACE.svc. It needs `authority`, or annotations
  # that inject one. Without it the chart makes a certificate, and a new one each time that it is rendered without a cluster.
  tlsSecret: ""
  # Annotations of both webhook configurations, such as { cert-manager.io/inject-ca-from: NAMESPACE/CERTIFICATE }.
  webhookAnnotations: {}
  # What happens while the webhook is away: Fail refuses, Ignore admits without a word. `observe` implies Ignore.
  failurePolicy: Fail
  # For a webhook that runs outside of the cluster: its address.
  url: ""
  # The certificate authority of `url` or `tlsSecret`, in PEM.
  authority: ""
  disk: 30Gi
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 2Gi }
