# A long search of your simtest tests on eight machines. A failing shard logs its plan.
# The image needs only the test binary: CGO_ENABLED=0 simrun test -c -o sim.test ./yours
apiVersion: batch/v1
kind: Job
metadata:
  name: simtest
spec:
  completionMode: Indexed
  completions: 8
  parallelism: 8
  backoffLimitPerIndex: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: tests
          image: yours/simtest
          command: [/sim.test, -test.v]
          env:
            - name: INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['batch.kubernetes.io/job-completion-index']
            - {name: FENCEPOST_SHARD, value: $(INDEX)/8}
            - {name: FENCEPOST_LONG, value: "true"}
            - {name: FENCEPOST_BUDGET, value: 10m} # for each test
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
