// Goroutines do not switch in a dependency with this prefix, but they must in the module under test.
module go.opentelemetry.io/example/differential

go 1.27
