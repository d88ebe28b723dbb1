package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

// call is a command line, and what it must print and return.
type call struct {
	args   string // ␣ and ␍ stand for a space and a carriage return within an argument
	code   int
	text   string
	answer string // typed at the prompt; if empty, there is no terminal
}

func (c call) check(t *testing.T, uri string) (printed string) {
	t.Helper()
	var out, errOut bytes.Buffer
	a := &app{
		in: strings.NewReader(c.answer), out: &out, errOut: &errOut, interactive: c.answer != "",
		getenv: func(name string) string { return map[string]string{uriVariable: uri}[name] },
	}
	args := strings.Fields(c.args)
	for i := range args {
		args[i] = strings.NewReplacer("␣", " ", "␍", "\r").Replace(args[i])
	}
	code := a.run(t.Context(), args)
	printed = out.String() + errOut.String()
	if code != c.code || !strings.Contains(printed, c.text) {
		t.Errorf("%s: exit %d, want %d and %q in\n%s", c.args, code, c.code, c.text, printed)
	}
	if a.json && !json.Valid(out.Bytes()) {
		t.Errorf("%s: not JSON: %s", c.args, &out)
	}
	return printed
}

func TestCommands(t *testing.T) {
	uri := mongotest.Start(t)
	database := testmongo.Database(t, uri)
	shop, err := outage.Start(t.Context(), mongostore.New(database))
	if err != nil {
		t.Fatal(err)
	}
	defer shop.Close()
	order, head := shop.Orders[0], shop.Entries[0]
	for _, c := range []call{
		{"status", 0, "blocked by event " + head + `: "`, ""},
		{"list --key=", 2, "--no-key selects the events", ""},
		{"status --json", 0, `"failed": 7`, ""},
		{"status --prefix other", 1, "collection prefix", ""},
		{"status -g biling", 1, `group "biling"`, ""},
		{"stats", 2, "Did you mean", ""},
		{"list --limit 2 --since 1h", 0, "add --after", ""},
		{"list --json --state skipped", 0, `"deliveries": []`, ""},
		{"list --since 7d", 0, order, ""},
		{"list --state retrying --error CLOSED --since 1d12h", 0, head, ""},
		{"list --state retrying --error 503", 0, "No deliveries match.", ""},
		{"list --key nobody", 0, "No deliveries match.", ""},
		{"list --key=", 2, "--key is empty", ""},
		{"retry -r x --key a " + order, 2, "--key needs --all", ""},
		{"retry --dry-run --all --state retrying", 0, "would retry 1 delivery", ""},
		{"list --state dead", 2, "failed", ""},
		{"list --since 2026-01-02", 2, "zone", ""},
		{"show " + order, 2, "name one", ""},
		{"show " + head, 0, `"number": 1041`, ""},
		{"show --json -g mail " + order, 0, "mailbox full", ""},
		{"retry " + order, 2, "reason", ""},
		{"retry -r x", 2, "--all", ""},
		{"retry -r x -g mail " + order, 3, "at-most-once", ""},
		{"retry -r x -g billing --attempt 2 " + order, 0, "Retried 1 delivery.", ""},
		{"retry -r x -g billing --attempt 2 " + order, 0, "already retried", ""},
		{"retry -r x --all --yes --group=", 2, "--group is empty", ""},
		{"retry -r x --all", 2, "--yes", ""},
		{"retry -r x --all", 1, "would retry 6 deliveries", "\n"},
		{"retry --dry-run --all -g billing", 0, "would retry 6", ""},
		{"retry -r x --all --error 1042", 0, "Retried 1 delivery.", "Y\r\n"},
		{"dismiss -r x " + head, 3, "only a failed one", ""},
		{"dismiss --dry-run --all -g billing", 0, "would dismiss 5", ""},
		{"dismiss -r x -g billing " + shop.Orders[3], 0, "Dismissed 1 delivery.", ""},
		{"dismiss -r x -g billing " + shop.Orders[3], 0, "already dismissed", ""},
		{"list --state dismissed", 0, shop.Orders[3], ""},
		{"retry -r x -g billing --all --yes --state dismissed", 0, "Retried 1 delivery.", ""},
		{"retry -r x --all --yes --json", 3, `"changed": 4`, ""},
		{"pause -g billing -t ledger.entry -r \x1b[2J", 0, "Paused", ""},
		{"status", 0, `\x1b[2J`, ""},
		{"skip -r x " + head, 0, "Skipped", ""},
		{"resume -g billing -t ledger.entry -r x", 0, "Resumed", ""},
		{"console --listen :0", 2, tokenVariable, ""},
	} {
		c.args += " --database " + database.Name()
		c.check(t, uri)
	}
	if err := shop.Await(t.Context(), operate.Scope{Group: "billing"}, operate.Succeeded, 2*outage.Orders-1); err != nil {
		t.Error(err)
	}
	if err := shop.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []call{
		{"remove -r x -y", 3, "not paused", ""},
		{"pause -r x", 0, "Paused", ""},
		{"remove -r x", 2, "--yes", ""},
		{"remove -r x", 1, "failed deliveries (1)", "n\n"},
		{"remove -r x", 0, "Removed the subscription", "y\n"},
		{"status", 1, "no subscription", ""},
	} {
		c.args += " -g mail -t order.placed --database " + database.Name()
		c.check(t, uri)
	}
}

func TestKeysAsPeopleTypeThem(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		shop, err := outage.Start(t.Context(), mongostore.New(database))
		if err != nil {
			t.Fatal(err)
		}
		defer shop.Close()
		if err := shop.HoldKeys(t.Context()); err != nil {
			t.Fatal(err)
		}
		const dismiss = "dismiss --all --yes -r x "
		for _, c := range []call{
			{"status", 0, "has 12 keys that failed deliveries hold; the first 10 are: ", ""},
			{"list --state queued --key account-1", 0, "account-1  pending", ""},
			{dismiss + "--dry-run --key account-1", 0, "the key's later events run", ""},
			{dismiss + "--key account-1 --key account-2", 0, "Dismissed 2 deliveries.", ""},
			{dismiss + `--key account-3␣ --key account-4␍ --key "account-5"`, 0, "Dismissed 3 deliveries.", ""},
			{dismiss + "--key account-6 --key acount-7", 0, `No failed delivery matches --key "acount-7".`, ""},
			{dismiss + "--no-key", 0, "Dismissed 1 delivery.", ""},
			{dismiss + "--no-key", 0, "No failed delivery matches --no-key.", ""},
			{dismiss + "--error refussed", 0, `No failed delivery matches --error "refussed".`, ""},
			{dismiss + "--key account-7 --key ␣", 2, "--key is empty", ""},
			{dismiss + "--topic payout.due --topic order.placed", 2, `already has "payout.due"`, ""},
			{"retry --all --yes -r x --key account-7␍ --key account-8", 0, "Retried 2 deliveries.", ""},
			{"show " + shop.Entries[0] + "␍", 0, "is closed", ""},
			{"status", 0, "has 3 keys that failed deliveries hold: ", ""},
		} {
			c.args += " --database " + database.Name()
			c.check(t, uri)
		}
		// The seven events behind the dismissals, and both events of each retried key.
		if err := shop.Await(t.Context(), outage.Payouts, operate.Succeeded, 7+2*2); err != nil {
			t.Error(err)
		}
	})
}

func TestJSONEscapesControlCharacters(t *testing.T) {
	var out bytes.Buffer
	err := output(&app{out: &out, json: true}, "é\n\x1b\x7f\u009b\u202e", nil)
	if want := `"é\n\u001b\u007f\u009b\u202e"` + "\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", &out, err, want)
	}
}

func TestInvalidURIErrorsRedactSecrets(t *testing.T) {
	for uri, text := range map[string]string{
		"":                                   "set " + uriVariable,
		"mongodb://u:zzsecret@localhost":     "--database",
		"mongodb://u:%zzsecret@localhost/db": "percent-encoded",
		"mongodb://u:a@zzsecret@localhost/d": "percent-encoded",
		"mongo://u:zzsecret@localhost/db":    "scheme",
	} {
		if printed := (call{"status", 2, text, ""}).check(t, uri); strings.Contains(printed, "zz") {
			t.Errorf("leaked: %s", printed)
		}
	}
}

// The string names no database, so even without the check it would only be parsed.
func TestUnescapedAtIsRefusedBeforeParsing(t *testing.T) {
	a := &app{timeout: time.Second, getenv: func(string) string { return "mongodb://u:zz@zz/?w=zz@localhost" }}
	if _, err := a.connect(); err == nil || !strings.Contains(err.Error(), "%40") || strings.Contains(err.Error(), "zz") {
		t.Errorf("got %v", err)
	}
}

func TestAnyReadPreferenceWorks(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		shop, err := outage.Start(t.Context(), mongostore.New(database))
		if err != nil {
			t.Fatal(err)
		}
		defer shop.Close()
		address, err := url.Parse(uri)
		if err != nil {
			t.Fatal(err)
		}
		query := address.Query()
		query.Del("directConnection") // it overrides the preference
		query.Set("readPreference", "secondary")
		query.Set("readPreferenceTags", "region:none")
		address.Path, address.RawQuery = "/"+database.Name(), query.Encode()
		call{"status --timeout 3s", 0, "billing", ""}.check(t, address.String())
		call{"pause --timeout 3s -g billing -t ledger.entry -r x", 0, "Paused", ""}.check(t, address.String())
	})
}

func TestAnInterruptedActionSaysWhoCompletesIt(t *testing.T) {
	for kind, want := range map[string]string{"remove": "repeat the command", "skip": "a replica will complete it"} {
		err := new(app).report(kind, operate.Request{}, operate.Result{Changed: 1}, io.EOF)
		if !errors.Is(err, io.EOF) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", kind, err, want)
		}
	}
	if err := new(app).report("remove", operate.Request{}, operate.Result{}, store.ErrUnknownOutcome); !strings.HasSuffix(err.Error(), "repeat the command") {
		t.Errorf("after a lost reply: %v", err)
	}
}
