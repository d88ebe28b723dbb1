//go:build fencepost_integration

package overlay

import "testing"

func TestEveryExportedFunctionOfTheSDKIsForwarded(t *testing.T) {
	got, err := forwardCalls("new.go", []byte(`package assert
func New[T any](a, b T, _ int) {}
func Value(bool) int { return 1 }
func hidden() {}
func (T) Method() {}
`))
	must(t, err)
	if want := `package assert
func New[T any](a, b T, _ int) { if fencepostCall("assert.New", a, b, nil) { return };}
func Value(bool) int { fencepostCall("assert.Value"); return 1 }
func hidden() {}
func (T) Method() {}
`; got != want {
		t.Errorf("got:\n%s", got)
	}
}
