apiVersion: v2
name: quorate-node
description: Rebuilds published packages and signs the results; optionally with workers and a coordinator
type: application
version: 0.1.0
appVersion: 0.1.0
# Older ones do not have `procMount: Unmasked` and `hostUsers: false` switched on.
kubeVersion: ">=1.33.0-0"
