//go:build fencepost_integration

package queuetest_test

// Example needs the deterministic runtime, but a build tag would hide it from the documentation.
func Example_output() {
	Example()
	// Output: LOST
}
