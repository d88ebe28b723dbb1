# What every change of this repository must pass; .ci/long calls it. It takes less than a minute on two cores.
scenarios:
  - names: [all]
    variants: all
    schedule: seeded
    seed: 5
    runs: 10
search: # between them, the two must exercise every invariant
  - strategy: places
    coverage: 100
    exercised: {all: 1, D2: 0}
  - strategy: random
    runs: 300
    exercised: {all: 10, I19: 0, U3: 0, U4: 0, U7: 0}
mutants: [success-without-token, reap-takes-live, failure-as-success]
chaos:
  - duration: 5s
    seed: 7
table: # on the model, since the action has no mongod; ".ci/run mongodb" uses a real one
  - mongodb: model
