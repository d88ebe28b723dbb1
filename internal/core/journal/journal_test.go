package journal

import "testing"

func TestEveryKindHasAName(t *testing.T) {
	for kind := Resumed; kind < endOfKinds; kind++ {
		if kind.String() == "unknown" {
			t.Errorf("kind %d has no name", kind)
		}
	}
}

func TestRecycleReleasesThePayloadsOfBackends(t *testing.T) {
	type payload struct{ text string }
	j := &Journal{}
	kept := j.Alloc(payload{"a document"})
	if j.Recycle(); kept.text != "" {
		t.Error("the arena keeps", kept.text)
	}
}
