package outcome

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

func TestAFieldThatNamesAFileInEachReferenceMustNameOne(t *testing.T) {
	stored := func(icon, status string, files ...string) Listing {
		app := state.New(state.Row, "apps")
		app.Set("icon", icon)
		app.Set("status", status)
		listing := Listing{Records: []state.Record{app}}
		for _, name := range files {
			file := state.New(state.File, state.FilePrefix+name)
			file.Set(state.KeyField, name)
			listing.Records = append(listing.Records, file)
		}
		return listing
	}
	before, after := stored("red.png", "ready", "red.png"), stored("green.png", "ready", "green.png")
	for _, c := range []struct {
		got  Listing
		want string
	}{
		{stored("red.png", "ready", "green.png"), "apps.icon does not match any file"},
		{stored("green.png", "ready", "red.png"), "apps.icon does not match any file"},
		{stored("red.png", "ready", "red.png", "green.png"), ""},
		{stored("green.png", "uploading", "red.png"), ""},
	} {
		if got := new(Form).Dangling(c.got, before, after).Line(); got != c.want {
			t.Errorf("%v: %q, want %q", c.got.Records, got, c.want)
		}
	}
}
