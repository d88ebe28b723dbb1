package table

import (
	"runtime/debug"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/shipped"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
)

// otherVersions returns a line for the report if the programs are not built as they are shipped.
func otherVersions(app player.Application) []string {
	var foreign []string
	info, known := debug.ReadBuildInfo()
	for _, role := range app.Roles() {
		path := app.Programs[role].Package
		if isOwn := known && strings.HasPrefix(path+"/", info.Main.Path+"/"); path != "" && !isOwn {
			foreign = append(foreign, path)
		}
	}
	differences, err := shipped.Differences("", foreign)
	switch {
	case err != nil:
		return []string{"not checked: whether the test builds the versions that the application ships: " + redact.Text(clip.FirstLine(err.Error()))}
	case len(differences) > 0:
		return []string{"built in another version than the application ships: " + strings.Join(differences, ", ") + `; "go tool simtest module" tries to hold them`}
	}
	return nil
}
