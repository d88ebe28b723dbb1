package confirm

// A finding as Markdown, for the issue tracker of the code's maintainers.

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Page describes a finding. It has no path of this machine. tests are those that show its cause.
func (r *Result) Page(f Finding, title string, tests []string) string {
	var text strings.Builder
	section := func(lead, language, body string) {
		if body != "" {
			fmt.Fprintf(&text, "\n%s\n\n%s\n", lead, fenced(language, body))
		}
	}
	fmt.Fprintf(&text, "# %s\n\n", code(title))
	fmt.Fprintf(&text, "Module %s, with %s. ", code(r.Tested.name(f.ImportPath)), runtime.Version())
	fmt.Fprintf(&text, "Found by a search of goroutine schedules, and %s.\n", r)
	section("These tests fail:", "text", strings.Join(tests, "\n"))
	section("The failure:", "text", r.withoutLocalPaths(redact.Text(strings.TrimSpace(f.Violation.Site+": "+f.Violation.What))))
	section("How the goroutines meet:", "text", r.withoutLocalPaths(f.Story.Text(f.Violation)))
	section(fmt.Sprintf("This patch only adds sleeps. Save it as `delay.patch`, in the root of a checkout of %s:", code(r.Patched.name(""))), "diff", r.Patch)
	if r.Confirmed() {
		section("To reproduce it:", "sh", strings.Join(r.Steps("delay.patch"), "\n"))
	}
	return text.String()
}

// Steps returns the commands that reproduce the failure with a file that has the patch.
func (r *Result) Steps(patch string) []string {
	switch {
	case r.Patch == "":
		return []string{r.Command}
	case r.Patched.Path == r.Tested.Path:
		return []string{"git apply " + patch, r.Command}
	}
	return []string{"git apply " + patch, "# then, in " + r.Tested.Path + ":", "go mod edit -replace " + r.Patched.Path + "=CHECKOUT", r.Command}
}

func (m Module) name(otherwise string) string {
	return strings.TrimSpace(cmp.Or(m.Path, otherwise) + " " + m.Version)
}

// withoutLocalPaths cuts the folders of this machine from paths.
func (r *Result) withoutLocalPaths(text string) string {
	for _, folder := range r.local {
		if len(folder) > 1 {
			text = strings.ReplaceAll(strings.ReplaceAll(text, folder+"/", ""), folder, ".")
		}
	}
	if home, _ := os.UserHomeDir(); len(home) > 1 { // without one, no path has it
		return strings.ReplaceAll(text, home, "~")
	}
	return text
}

var backticks = regexp.MustCompile("`+")

// fence returns more backticks than the text has in a row, so that the text cannot end its block.
func fence(text string, least int) string {
	for _, run := range backticks.FindAllString(text, -1) {
		least = max(least, len(run)+1)
	}
	return strings.Repeat("`", least)
}

func fenced(language, text string) string {
	return fence(text, 3) + language + "\n" + strings.TrimSuffix(text, "\n") + "\n" + fence(text, 3)
}

func code(text string) string {
	if text = strings.Join(strings.Fields(text), " "); strings.Contains(text, "`") {
		text = " " + text + " "
	}
	return fence(text, 1) + text + fence(text, 1)
}
