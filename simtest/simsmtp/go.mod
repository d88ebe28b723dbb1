module github.com/fencepost-sim/fencepost/simtest/simsmtp

go 1.26.0

require (
	github.com/emersion/go-sasl v0.0.0-20200509203442-7bfe0ed36a21
	github.com/emersion/go-smtp v0.21.3
	github.com/fencepost-sim/fencepost v0.0.0-20270105181459-8da8a056b83e
)

replace github.com/fencepost-sim/fencepost => ../..
