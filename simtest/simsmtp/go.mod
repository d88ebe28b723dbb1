module github.com/fencepost-sim/fencepost/simtest/simsmtp

go 1.27.0

require (
	github.com/emersion/go-sasl v0.0.0-20241020182733-b788ff22d5a6
	github.com/emersion/go-smtp v0.26.1
	github.com/fencepost-sim/fencepost v0.0.0-20270108223524-beb01fab1810
)

replace github.com/fencepost-sim/fencepost => ../..
