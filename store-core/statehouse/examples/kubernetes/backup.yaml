# Takes a backup each hour, checks it, and keeps the last 24 of each epoch on the volume `jobs-backups`.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: jobs-backups, namespace: prod }
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 10Gi }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: jobs-backup, namespace: prod }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: jobs-backup, namespace: prod }
# `pods/exec` allows any command in these pods, including a restore and reading their key.
rules:
  - { apiGroups: [""], resources: [services], resourceNames: [jobs-api], verbs: [get] }
  - { apiGroups: [""], resources: [pods], verbs: [get, list, watch] }
  - { apiGroups: [""], resources: [pods/exec], resourceNames: [jobs-0, jobs-1, jobs-2, jobs-3, jobs-4], verbs: [create, get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: jobs-backup, namespace: prod }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: jobs-backup }
subjects:
  - { kind: ServiceAccount, name: jobs-backup, namespace: prod }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: jobs-backup, namespace: prod }
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 1800
      backoffLimit: 3
      template:
        spec:
          restartPolicy: Never
          serviceAccountName: jobs-backup
          automountServiceAccountToken: false # Only `receive` gets the token.
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            seccompProfile: { type: RuntimeDefault }
          initContainers:
            - name: receive
              image: kubectl:1 # Any image with sh and kubectl.
              command: [sh, -c, "kubectl exec service/jobs-api -- jobs backup - > /received/backup"]
              securityContext: &restricted
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - { name: received, mountPath: /received }
                - { name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
          containers:
            - name: keep
              image: jobs:1
              command:
                - sh
                - -ec
                # Without `env`, the shell would run its own `jobs`.
                - |
                  umask 027
                  env jobs check /received/backup > /received/report
                  cat /received/report
                  epoch=$(sed -n 's/^epoch: *//p' /received/report)
                  mkdir -p "/backups/${epoch:?}"
                  cd "/backups/$epoch"
                  rm -f ./*.part
                  name=$(date -u +%Y%m%dT%H%M%SZ)
                  cp /received/backup "$name.part"
                  sync "$name.part"
                  mv "$name.part" "$name.backup"
                  sync . ..
                  ls -r ./*.backup | tail -n +25 | xargs rm -f
              resources:
                limits: { memory: 1Gi }
              securityContext: *restricted
              volumeMounts:
                - { name: received, mountPath: /received }
                - { name: backups, mountPath: /backups }
          volumes:
            - { name: received, emptyDir: {} }
            - { name: backups, persistentVolumeClaim: { claimName: jobs-backups } }
            - name: token
              projected:
                sources:
                  - serviceAccountToken: { path: token }
                  - configMap: { name: kube-root-ca.crt }
                  - downwardAPI:
                      items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }]
