//go:build fencepost_integration

package redis

// The embedded server gets the same commands as a real Redis 7.0, and must reply alike or refuse.
// Errors are compared by their codes, and scores as numbers: the rest differs between versions.

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/embedded"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/external"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

var (
	update    = flag.Bool("update", false, "rewrite embedded/commands.txt")
	sequences = flag.Int("sequences", 200, "how many sequences to generate")
	firstSeed = flag.Int("first-seed", 0, "the seed of the first generated sequence")
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// reference returns a pool of Redis 7.0 servers.
func reference(t *testing.T) *external.Pool {
	unavailable := t.Skip
	if os.Getenv("CI") == "true" {
		unavailable = t.Fatal
	}
	if err := external.Installed(); err != nil {
		unavailable(err)
	}
	pool := must(external.NewPool())
	t.Cleanup(func() { must(0, pool.Close()) })
	server := must(pool.Take())
	defer server.Close()
	server.Begin(resp.Run{Fail: func(err error) { t.Fatal(err) }})
	if !strings.Contains(server.Do("INFO", "server").Text, "redis_version:7.0.") {
		unavailable("the reference is Redis 7.0: set FENCEPOST_REDIS_SERVER")
	}
	return pool
}

// client collects what a connection receives.
type client struct {
	conn     resp.Conn
	received []byte
	waits    bool
}

func (c *client) Reply(data []byte) { c.received, c.waits = append(c.received, data...), false }
func (c *client) Push(data []byte)  { c.received = append(c.received, data...) }
func (c *client) Drop()             { c.waits = true }

var word = regexp.MustCompile("`[^`]*`|\\S+")

// play returns the output of each step, up to a refusal. A step is a command, "sleep DURATION",
// "failover WRITES" or "close". It may begin with the name of a client, such as "b:". Backquotes
// group words.
func play(server resp.Server, steps []string) (outputs []string, refusal error) {
	time.Sleep(time.Until(lockstep.Epoch))
	server.Begin(resp.Run{
		LostWrites: 3 * strings.Count(strings.Join(steps, " "), "failover"), Fail: func(err error) { refusal = err },
	})
	clients := map[string]*client{}
	defer func() {
		for _, c := range clients {
			c.conn.Close()
		}
	}()
	for _, step := range steps {
		words, name := word.FindAllString(step, -1), "a:"
		if strings.HasSuffix(words[0], ":") {
			name, words = words[0], words[1:]
		}
		for i := range words {
			words[i] = strings.NewReplacer("`", "", "↵", "\n").Replace(words[i])
		}
		perform(server, clients, name, words)
		server.Settle()
		if synctest.Wait(); refusal != nil {
			break
		}
		outputs = append(outputs, drain(clients))
	}
	return outputs, refusal
}

func perform(server resp.Server, clients map[string]*client, name string, words []string) {
	if clients[name] == nil {
		clients[name] = &client{}
		clients[name].conn = server.Connect(clients[name])
	}
	switch c := clients[name]; words[0] {
	case "sleep":
		time.Sleep(must(time.ParseDuration(words[1])))
	case "close":
		c.conn.Close()
		delete(clients, name)
	case "failover":
		for _, other := range slices.Sorted(maps.Keys(clients)) {
			perform(server, clients, other, []string{"close"})
		}
		server.Failover(must(strconv.Atoi(words[1])), 0)
	default:
		if !c.waits {
			c.waits = true
			c.conn.Send(words)
		}
	}
}

func drain(clients map[string]*client) (output string) {
	for _, name := range slices.Sorted(maps.Keys(clients)) {
		for c := clients[name]; len(c.received) > 0; {
			value, length := resp.Cut(c.received)
			output, c.received = output+name+canonical(value)+" ", c.received[length:]
		}
	}
	return output
}

var fraction = regexp.MustCompile(`^-?\d+\.\d+(e[-+]\d+)?$`)

func canonical(v resp.Value) string {
	var items []string
	for _, item := range v.Items {
		items = append(items, canonical(item))
	}
	switch {
	case v.Failed():
		code, _, _ := strings.Cut(v.Text, " ")
		return "-" + code
	case len(v.Items) > 0 && v.Items[0].Text == "server": // HELLO
		return string(v.Kind)
	case v.Kind == resp.Set:
		slices.Sort(items)
	case fraction.MatchString(v.Text):
		v.Text = fmt.Sprint(must(strconv.ParseFloat(v.Text, 64)))
	}
	if len(items) > 0 {
		return fmt.Sprintf("%c%v", v.Kind, items)
	}
	return fmt.Sprintf("%c%q", v.Kind, v.Text)
}

// compare returns the index of the first step whose output differs, or -1.
func compare(t *testing.T, pool *external.Pool, steps []string) (at int, difference string, refusal error) {
	var want, got []string
	real := must(pool.Take())
	defer real.Close()
	synctest.Test(t, func(t *testing.T) { want = must(play(real, steps)) })
	synctest.Test(t, func(*testing.T) {
		server := embedded.New()
		defer server.Data.Close()
		got, refusal = play(server, steps)
	})
	for i := range got {
		if got[i] != want[i] {
			return i, fmt.Sprintf("%s\n    real     %.400s\n    embedded %.400s", steps[i], want[i], got[i]), nil
		}
	}
	return -1, "", refusal
}

func TestWrittenSequences(t *testing.T) {
	pool := reference(t)
	for block := range strings.SplitSeq(string(must(os.ReadFile("testdata/sequences.txt"))), "\n\n") {
		name, body, _ := strings.Cut(strings.TrimSpace(block), "\n")
		t.Run(strings.TrimPrefix(name, "# "), func(t *testing.T) {
			_, difference, refusal := compare(t, pool, strings.Split(strings.ReplaceAll(body, " ; ", "\n"), "\n"))
			if difference != "" {
				t.Error(difference)
			}
			if advised := strings.Contains(fmt.Sprint(refusal), "simredis.Start"); advised != strings.HasPrefix(name, "# refused") {
				t.Error("refusal:", refusal)
			}
		})
	}
}

func TestGeneratedSequences(t *testing.T) {
	pool := reference(t)
	var same, refused, different int
	for seed := *firstSeed; seed < *firstSeed+*sequences; seed++ {
		steps := generate(uint64(seed))
		switch at, _, refusal := compare(t, pool, steps); {
		case at >= 0:
			if different++; different <= 40 {
				t.Errorf("seed %d: %s", seed, shrink(t, pool, steps[:at+1]))
			}
		case refusal != nil:
			refused++
		default:
			same++
		}
	}
	t.Logf("%d same, %d refused, %d different", same, refused, different)
}

// shrink describes a difference after the fewest steps that lead to one.
func shrink(t *testing.T, pool *external.Pool, steps []string) string {
	for i := len(steps) - 2; i >= 0; i-- {
		fewer := slices.Delete(slices.Clone(steps), i, i+1)
		if at, _, _ := compare(t, pool, fewer); at == len(fewer)-1 {
			steps = fewer
		}
	}
	_, difference, _ := compare(t, pool, steps)
	return strings.Join(append(steps[:len(steps)-1], difference), " ; ")
}

func TestTableOfCommandsIsTheServers(t *testing.T) {
	real, own := must(reference(t).Take()), embedded.New().Data
	defer real.Close()
	defer own.Close()
	real.Begin(resp.Run{Fail: func(err error) { t.Fatal(err) }})
	var lines []string
	for _, command := range real.Do("COMMAND").Items {
		if name := strings.ToUpper(command.Items[0].Text); own.Server().IsRegisteredCommand(name) {
			flags := slices.DeleteFunc(command.Items[2].Strings(), func(f string) bool { return f != "write" && f != "noscript" })
			if subcommands := command.Items[9]; slices.Contains(subcommands.Strings(), "write") {
				flags = append(flags, "write")
			}
			lines = append(lines, strings.Join(append([]string{name, command.Items[1].Text}, flags...), " ")+"\n")
		}
	}
	slices.Sort(lines)
	const path = "embedded/commands.txt"
	if table := strings.Join(lines, ""); *update {
		must(0, os.WriteFile(path, []byte(table), 0o600))
	} else if table != string(must(os.ReadFile(path))) {
		t.Error(path, "is out of date: write it with -update")
	}
}
