package main

// The folder of --report always tells of the latest run, however that has ended. Otherwise CI would
// publish an earlier pass for a run that could not start, or that was killed.

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/reports"
)

// withReport runs a command that writes its reports into the folder, unless that is "". It first
// replaces the last run's by reports which say that this one has not finished. If the command
// returns an error of which its reports do not tell, it replaces those.
func withReport(cmd *cobra.Command, folder string, run func() error) error {
	if folder == "" {
		return run()
	}
	result := func(text string) []reports.Result {
		return []reports.Result{reports.ErrorResult("simrun", cmd.Name(), text, rerunCommand(cmd.Name(), commandLine(cmd)))}
	}
	running := result("it has not finished: it is still running, or it was killed")
	running[0].Advice = "If a time limit has ended the job, raise that limit, or lower the budgets."
	record, err := replacePages(folder)
	if err = errors.Join(err, stress.RemoveFiles(folder), reports.WriteFiles(folder, running)); err != nil {
		return fmt.Errorf("--report %s: %w", folder, err)
	}
	err = run()
	_, hasVerdict := errors.AsType[exitStatus](err)
	written := verdictIn(folder)
	isSilent := written == reports.VerdictOf(running) || (written.Outcome == reports.Passed && !errors.Is(err, campaign.ErrDiffers))
	if err != nil && !hasVerdict && isSilent {
		err = errors.Join(err, reports.WriteFiles(folder, result(redact.Text(err.Error()))))
	}
	if recordErr := record(); recordErr != nil && !hasVerdict {
		return errors.Join(err, recordErr)
	}
	return err
}

// verdictIn returns that of the folder's reports, or the zero value if it cannot be read.
func verdictIn(folder string) reports.Verdict {
	var document struct{ Verdict reports.Verdict }
	if text, err := os.ReadFile(filepath.Join(folder, "results.json")); err == nil {
		_ = json.Unmarshal(text, &document)
	}
	return document.Verdict
}

// pageList names the pages that the last run has written, one a line.
const pageList = ".test-pages"

// replacePages removes the last run's pages, or a fixed bug would still read "violated" beside a
// green index. It touches no other file. Calling record lists the pages written since.
func replacePages(folder string) (record func() error, err error) {
	list := filepath.Join(folder, pageList)
	listed, _ := os.ReadFile(list) // an unusable folder is reported when the report is written
	others := pagesIn(folder)
	for name := range strings.SplitSeq(string(listed), "\n") {
		if _, exists := others[name]; exists {
			err = errors.Join(err, os.Remove(filepath.Join(folder, name)))
			delete(others, name)
		}
	}
	return func() error {
		pages := pagesIn(folder)
		maps.DeleteFunc(pages, func(name string, written time.Time) bool { return others[name].Equal(written) })
		if len(pages) > 0 {
			return os.WriteFile(list, []byte(strings.Join(slices.Sorted(maps.Keys(pages)), "\n")+"\n"), 0o666)
		}
		if err := os.Remove(list); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}, err
}

// pagesIn returns when each page beside the index was written.
func pagesIn(folder string) map[string]time.Time {
	pages := map[string]time.Time{}
	entries, _ := os.ReadDir(folder) // a folder that is missing has none
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && filepath.Ext(entry.Name()) == ".html" && entry.Name() != "index.html" {
			pages[entry.Name()] = info.ModTime()
		}
	}
	return pages
}
