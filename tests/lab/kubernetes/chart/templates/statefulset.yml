# A cluster as a StatefulSet, with flags in a shell command. Its pods start side by side, and have no probes. With the value
# `computed`, only the shell knows their URLs.
apiVersion: v1
kind: Service
metadata: { name: etcd-headless }
spec: { clusterIP: None, publishNotReadyAddresses: true, selector: { app: etcd } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: etcd }
spec:
  serviceName: etcd-headless
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: etcd } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
  template:
    metadata: { labels: { app: etcd } }
    spec:
      automountServiceAccountToken: false
      containers:
        - name: etcd
          image: localhost/lab/etcd-shell:{{ .Values.tag }}
          volumeMounts: [{ name: data, mountPath: /data }]
          command: [sh, -c]
          args:
            {{- $host := ternary "`hostname`" "$HOSTNAME" (.Values.computed | default false) }}
            - >-
              exec etcd --name $HOSTNAME --data-dir /data/etcd --initial-cluster-state new
              --initial-cluster etcd-0=http://etcd-0.etcd-headless:2380,etcd-1=http://etcd-1.etcd-headless:2380,etcd-2=http://etcd-2.etcd-headless:2380
              --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://{{ $host }}.etcd-headless:2379
              --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://{{ $host }}.etcd-headless:2380
