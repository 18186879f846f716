# The configuration for `kubeadm init`.
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: { advertiseAddress: ADDRESS }
nodeRegistration: { taints: [] }
timeouts: { controlPlaneComponentHealthCheck: 10m }
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
controlPlaneEndpoint: api.lab
imageRepository: localhost/lab
kubernetesVersion: KUBERNETES
etcd: ETCD
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
protectKernelDefaults: true
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: [none]
oomScoreAdj: 0
maxOpenFiles: 4096
failSwapOn: false
makeIPTablesUtilChains: false
resolvConf: ""
clusterDNS: [10.10.10.129]
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 0%, nodefs.available: 0%, imagefs.available: 0% }
