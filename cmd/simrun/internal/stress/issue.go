package stress

// A cause as Markdown, for the issue tracker of the code's maintainers.

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

func (o *Outcome) issuePage(c *Cause) string {
	f := c.Example()
	real := cmp.Or(c.Confirmation(), notTried("it was not run for real"))
	var text strings.Builder
	section := func(lead, language, body string) {
		if body != "" {
			fmt.Fprintf(&text, "\n%s\n\n%s\n", lead, fenced(language, inert.Text(body)))
		}
	}
	strip := o.Folders.strip
	fmt.Fprintf(&text, "# %s\n\n", code(f.testName()+" can fail: "+cmp.Or(f.Cause.Title, f.Violation.Property)))
	fmt.Fprintf(&text, "Module %s, with %s. ", code(cmp.Or(real.Tested.Name(), f.Test.Package.ImportPath)), runtime.Version())
	if real.Confirmed() {
		fmt.Fprintf(&text, "Found by a search of goroutine schedules, and %s.\n", real)
	} else {
		fmt.Fprintf(&text, "Found by a search of goroutine schedules, and not confirmed: %s.\n", code(strip(real.Why)))
	}
	section("These tests fail:", "text", strings.Join(c.failingTests(), "\n"))
	section("The failure:", "text", strip(redact.Text(strings.TrimSpace(f.Violation.Site+": "+f.Violation.What))))
	section("How the goroutines meet:", "text", strip(f.Meeting))
	section("This patch only adds sleeps. Save it as `delay.patch`, in the root of a checkout of "+code(real.Patched.Name())+":",
		"diff", real.Patch)
	if real.Confirmed() {
		section("To reproduce it:", "sh", strings.Join(real.Steps("delay.patch"), "\n"))
	}
	return text.String()
}

// failingTests names each test or subtest that has failed, with its package.
func (c *Cause) failingTests() []string {
	var names []string
	for _, f := range c.Findings {
		if name := f.Test.Package.ImportPath + " " + f.testName(); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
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
	text = strings.Join(strings.Fields(inert.Text(text)), " ")
	if strings.Contains(text, "`") {
		text = " " + text + " "
	}
	return fence(text, 1) + text + fence(text, 1)
}
