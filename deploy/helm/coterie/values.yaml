# docs/operate/kubernetes.md explains these values.

# The number of nodes. Change it with `helm upgrade`, which drains nodes before it deletes their pods.
nodes: 3

image:
  # Where you pushed the release's image.
  repository: coterie
  # Default: the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

resources:
  requests: {cpu: "1", memory: 4Gi}
  limits: {memory: 4Gi}

storage:
  size: 20Gi
  # Default: the cluster's default class.
  className: ""

topology:
  # Spread the pods over zones, and make each zone a failure domain. The pods get permission to read Kubernetes nodes.
  zones: false
  zoneLabel: topology.kubernetes.io/zone
  # A label of Kubernetes nodes whose value is the data center, such as topology.kubernetes.io/region.
  dataCenterLabel: ""

# Turn off TLS and authentication, for development.
insecure: false

tls:
  # A Secret with ca.crt and ca.key, which signs a certificate for each node. Default: the chart creates one.
  caSecret: ""
  # Further names and addresses in the nodes' certificates, such as a load balancer's.
  extraHosts: []
  # `optional` accepts passwords and client certificates. `required` enforces mTLS.
  clientCertificates: optional
  # Instead of caSecret: a volume source, such as a CSI driver's, that gives each pod ca.crt, tls.crt and tls.key.
  nodeVolume: {}
  # With nodeVolume: a Secret with those three files for the client `root`, which the chart's Jobs use.
  adminSecret: ""

auth:
  # Create the user root and enable authentication. Otherwise only clients with a certificate are served.
  enabled: true
  # A Secret with root's first password in the key `password`. Default: the chart creates one.
  rootPasswordSecret: ""

oidc:
  # Log in through an OpenID Connect provider. Map its groups to roles with `coterie auth oidc map`.
  issuer: ""
  clientId: ""
  # A Secret with the client's secret in the key `secret`. A public client has none.
  clientSecret: ""
  # Further options of `coterie auth oidc enable`, such as [--user-claim, email].
  extraArgs: []

tracing:
  # The URL of an OpenTelemetry collector that accepts OTLP over HTTP.
  endpoint: ""
  sampleRatio: 0.001
  # A Secret with further HTTP headers in the key `headers`, one a line.
  headersSecret: ""

encryption:
  # Encrypt data at rest with the keys in this Secret's entry `key`: one of 64 hex digits a line, the current one first.
  keySecret: ""

# Any node settings, such as {slow_operation: 250ms}. A change restarts the pods one at a time.
settings: {}

service:
  type: ClusterIP
  annotations: {}

serviceMonitor:
  # Needs the Prometheus Operator.
  enabled: false
  interval: 30s
  labels: {}
  # A Secret with tls.crt and tls.key, for a cluster that serves only clients with a certificate.
  clientSecret: ""

# How long scaling down waits for the drains. Give `helm upgrade` at least this --timeout.
drainTimeoutSeconds: 3600
updateStrategy: RollingUpdate
clusterDomain: cluster.local

serviceAccountAnnotations: {}
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Default: prefer a different Kubernetes node for each pod.
affinity: {}
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
