# What "simrun gate" checks. Leave out what you do not need.

# Your own tests. A simtest.Check searches no longer than the budget says. A plan that fails is kept
# in testdata/simtest beside the test: commit it, and it is tried first from then on.
tests:
  packages: [./...]
  budget: 20s
  timeout: 10m

# Your service, as real processes, while faults strike. Give it short leases.
# chaos:
#   - duration: 1m                    # or scenario: crash-after-side-effect
#     worker: ["./billing --lock-timeout 2s"]
#     publish: ['order.created={"number": 1}']
#     mongodb: model                  # or container, or mongodb://…

# Fencepost's own engine, in the simulated world. The verdict is the same every time.
# scenarios:
#   - names: [all]                    # see "simrun list"
#     variants: all
#     runs: 10                        # orders of tasks, for each variant
# search:
#   - strategy: places                # every fault at every place
#   - strategy: random
#     runs: 1000
#     coverage: 25                    # at least so many percent of the places must be reached
# mutants: [success-without-token]    # planted bugs that must be found; or [all]

# JUnit, SARIF, a summary for GitHub, JSON, CSV, and a page for people (index.html).
report: fencepost-report
