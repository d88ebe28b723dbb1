# What "simrun gate" checks. Every section is optional.

# Your tests. The budget limits the search of each simtest.Check. A failing plan is saved in
# testdata/simtest beside the test: commit it, and it runs first from then on.
tests:
  packages: [./...]
  budget: 20s
  timeout: 10m
  keep-going: false # true lists every distinct finding of a test, not only the first

# Your ordinary tests, unchanged, under many schedules. The budget is for all of them.
# stress:
#   packages: [./...]
#   budget: 1m
#   against: origin/main              # fail only for what this revision lacks

# Random faults for a service on Fencepost's engine, in real time. Give it short leases.
# chaos:
#   - duration: 1m                    # or scenario: crash-after-side-effect
#     worker: ["./billing --lock-timeout 2s"]
#     publish: ['order.created={"number": 1}']
#     mongodb: model                  # or local, env, container

# The crash table of your worker, on any queue and in any language.
# table:
#   - worker: node worker.mjs
#     publisher: node publish.mjs     # on our engine: publish: order.created={}
#     single-faults: false            # true adds each fault at each command

# Fencepost's own engine, simulated. These checks are deterministic.
# scenarios:
#   - names: [all]                    # see "simrun list"
#     variants: all
#     runs: 10                        # seeds for each variant
# search:
#   - strategy: places                # every fault at every injection point
#   - strategy: random
#     runs: 1000
#     coverage: 5                     # minimum percentage of injection points reached
#     exercised: {I3: 500}            # minimum runs that exercise an invariant
# mutants: [success-without-token]    # known bugs that the invariants must catch

# Fail on anything incomplete or skipped, such as a search that ran out of budget.
strict: false

# HTML (index.html), JUnit, SARIF, Markdown, JSON and CSV. Add the folder to .gitignore.
report: fencepost-report
