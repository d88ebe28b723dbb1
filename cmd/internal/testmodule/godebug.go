package testmodule

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/shipped"
)

// optional has the settings that could break a test. The first changes the patterns of the test's
// own handlers, and Go 1.27 refuses a go.mod with any of the others.
var optional = []string{"httpmuxgo121=1", "gotypesalias=0", "tls10server=1", "tls3des=1", "tlsrsakex=1", "tlsunsafeekm=1", "x509keypairleaf=0"}

// keysOfOldest has the keys of Go 1.26, which refuses a go.mod with any other. A later key needs no
// line: the module's own go line gives it the old value too.
var keysOfOldest = strings.Fields(`
	allowmultiplevcs asynctimerchan containermaxprocs cryptocustomrand dataindependenttiming decoratemappings
	embedfollowsymlinks execerrdot fips140 fips140ems gocachehash gocachetest gocacheverify gotestjsonbuildtext
	gotypesalias htmlmetacontenturlescape http2client http2debug http2server httpcookiemaxnum
	httplaxcontentlength httpmuxgo121 httpservecontentkeepheaders installgoroot jstmpllitinterp
	multipartmaxheaders multipartmaxparts multipathtcp netdns netedns0 panicnil randautoseed randseednop
	rsa1024min tarinsecurepath tls10server tls3des tlsmaxrsasize tlsmlkem tlsrsakex tlssecpmlkem tlssha1
	tlsunsafeekm updatemaxprocs urlmaxqueryparams urlstrictcolons winreadlinkvolume winsymlink x509keypairleaf
	x509negativeserial x509rsacrt x509sha256skid x509usefallbackroots x509usepolicies zipinsecurepath`)

// withSettings adds the GODEBUG defaults of the programs to a go.mod, and names those that it
// cannot add. One binary runs all programs, so they must agree.
func (m module) withSettings(goMod []byte) []byte {
	var lines string
	var leftOut []string
	for _, setting := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.settings...)))) {
		key, _, _ := strings.Cut(setting, "=")
		lacksIt := func(settings []string) bool { return !slices.Contains(settings, setting) }
		switch {
		case regexp.MustCompile(`(?m)^\s*(godebug\s+)?` + regexp.QuoteMeta(key) + `=`).Match(goMod): // the user has decided
		case !slices.Contains(keysOfOldest, key): // a test's result names it if its value differs
		case setting == shipped.AsyncTimers:
			fmt.Fprintf(m.out, "The tests run without GODEBUG=%s, which virtual time does not support.\n", setting)
		case slices.ContainsFunc(m.settings, lacksIt), slices.Contains(optional, setting):
			leftOut = append(leftOut, setting)
		default:
			lines += "\t" + setting + mark + "\n"
		}
	}
	if len(leftOut) > 0 {
		const format = "The tests run without GODEBUG=%s. If a program needs one of these, add a godebug line to the tests' go.mod.\n"
		fmt.Fprintf(m.out, format, strings.Join(leftOut, ","))
	}
	if lines == "" {
		return goMod
	}
	return fmt.Appendf(goMod, "\ngodebug (\n%s)\n", lines)
}
