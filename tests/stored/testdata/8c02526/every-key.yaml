scenarios: [{names: [no-faults], variants: all, runs: 1, seed: 2, schedule: slow, guard: redis}]
search: [{strategy: pct, runs: 1, seed: 2, depth: 2, coverage: 1}]
mutants: [all]
chaos:
  - {scenario: no-faults, variant: "at-least-once,ordered,1", mongodb: model}
  - {duration: 1s, seed: 2, workers: 2, worker: [./a, ./b], publish: ["a={}"], database: d, uri-env: U}
  - {worker: [./a], load: ./load}
tests: {packages: [./...], budget: 1s, timeout: 1m}
report: out
