//go:build fencepost_integration

package overlay

import "testing"

func TestAProbeBeginsEachChangedFunctionAndMovesNoLine(t *testing.T) {
	const text = `package p // import "example.com/p"

func changed() int { return 1 }

func same() {}

func assembly()

func (t *T[K]) method(
	a struct{},
) {
}

var hook = func() {}
`
	const want = `package p` + importProbe + ` // import "example.com/p"

func changed() int {` + callProbe + ` return 1 }

func same() {}

func assembly()

func (t *T[K]) method(
	a struct{},
) {` + callProbe + `
}

var hook = func() {` + callProbe + `}
`
	if got := withProbes(text, []int{3, 7, 9, 14}); got != want {
		t.Errorf("got:\n%s", got)
	}
	// An import without a call would not compile.
	if got := withProbes(text, []int{7}); got != text {
		t.Errorf("got:\n%s", got)
	}
}
