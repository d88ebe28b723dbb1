//go:build fencepost_integration

package servicetest_test

// Example needs the deterministic runtime, but a build tag would hide it from the documentation.
func Example_output() {
	Example()
	// Output:
	// POST /users loses POST mail.example/welcome when: failed call or rarer
	// plain repeats
}
