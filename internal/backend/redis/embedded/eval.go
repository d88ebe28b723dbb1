package embedded

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/script"
)

func (c *conn) eval(command []string) resp.Value {
	keys, valid := parseInt(command[2])
	switch args := command[3:]; {
	case !valid:
		return errInteger
	case keys < 0:
		return resp.Errorf("ERR Number of keys can't be negative")
	case keys > int64(len(args)):
		return resp.Errorf("ERR Number of keys can't be greater than number of args")
	}
	sha := resp.Text(strings.ToLower(command[1]))
	if !strings.HasPrefix(command[0], "EVALSHA") {
		if sha = c.server.scripts.Load(command[1]); sha.Failed() {
			return sha
		}
	}
	db, resp3 := c.db, c.resp3
	defer func() {
		if c.inScript, c.resp3 = false, resp3; c.db != db {
			c.use(db)
		}
	}()
	c.inScript = true
	return c.server.scripts.Run(sha.Text, script.Call{
		Keys: command[3 : 3+keys], Args: command[3+keys:], ReadOnly: strings.HasSuffix(command[0], "_RO"),
		Command: c.callFromScript, Refuse: func(what string) { c.refuse("its Lua lacks %s", what) },
	})
}

func (c *conn) callFromScript(command []string, resp3, readOnly bool) resp.Value {
	c.resp3, command[0] = resp3, strings.ToUpper(command[0])
	rejection, rejected := c.reject(command)
	switch spec := specs[command[0]]; {
	case rejected:
		return rejection
	case spec.noScript, command[0] == "SCRIPT", command[0] == "CLIENT":
		return resp.Errorf("ERR This Redis command is not allowed from script")
	case spec.writes && readOnly:
		return resp.Errorf("ERR Write commands are not allowed from read-only scripts.")
	case strings.HasPrefix(command[0], "XREAD") && resp.StreamOption(command, "BLOCK") > 0:
		return resp.Errorf("ERR %s command is not allowed with BLOCK option from scripts", command[0])
	}
	if watcher, ok := c.client.(resp.ScriptWatcher); ok {
		watcher.ScriptRuns(command)
	}
	return c.call(command)
}

func (c *conn) script(command []string) resp.Value {
	switch name, args := strings.ToUpper(command[1]), command[2:]; {
	case name == "LOAD" && len(args) == 1:
		return c.server.scripts.Load(args[0])
	case name == "EXISTS" && len(args) > 0:
		found := resp.List()
		for _, sha := range args {
			found.Items = append(found.Items, count(c.server.scripts.Has(strings.ToLower(sha))))
		}
		return found
	case name == "FLUSH" && len(args) <= 1:
		c.server.scripts.Flush()
		return resp.OK
	case name == "KILL":
		return resp.Errorf("NOTBUSY No scripts in execution right now.")
	case name == "DEBUG":
		return c.refuse("it has no command SCRIPT DEBUG")
	}
	return wrongArity("script|" + command[1])
}

// count is 1 for true, and 0 for false.
func count(is bool) resp.Value {
	if is {
		return resp.Int(1)
	}
	return resp.Int(0)
}
