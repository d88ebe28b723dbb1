package table

import (
	"runtime/debug"
	"slices"
	"strings"
	"sync"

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

// shippedSettings has those of each program, since asking the go command takes long.
var shippedSettings sync.Map

// otherSettings returns a line if the test lacks some GODEBUG defaults of its programs.
func otherSettings(app player.Application) []string {
	var lacking []string
	for _, program := range app.Programs {
		if program.Package == "" {
			continue
		}
		settings, known := shippedSettings.Load(program.Package)
		if !known {
			settings, _ = shipped.SettingsOf(program.Package) // otherVersions says if the go command fails
			shippedSettings.Store(program.Package, settings)
		}
		lacking = append(lacking, settings.([]string)...)
	}
	lacking = slices.DeleteFunc(lacking, hasSetting)
	if len(lacking) == 0 {
		return nil
	}
	slices.Sort(lacking)
	return []string{"not checked: the GODEBUG defaults that the application ships and the test lacks: " + strings.Join(slices.Compact(lacking), ",")}
}

func hasSetting(setting string) bool {
	info, known := debug.ReadBuildInfo()
	return known && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "DefaultGODEBUG" && slices.Contains(shipped.Settings(s.Value), setting)
	})
}
