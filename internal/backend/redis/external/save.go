package external

import (
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

// Save implements resp.Server.
func (s *Server) Save() (func(resp.Server) error, error) {
	keys, functions := s.admin.Do("EVAL", dumpAll, "0"), s.admin.Do("FUNCTION", "DUMP")
	for _, reply := range []resp.Value{keys, functions} {
		if reply.Failed() {
			return nil, fmt.Errorf("the real Redis cannot copy its data: %s", reply.Text)
		}
	}
	return func(to resp.Server) error {
		server, is := to.(*Server)
		if !is {
			return errors.New("the prepared Redis is real, but this one is the embedded one")
		}
		if reply := server.admin.Do("FUNCTION", "RESTORE", functions.Text); reply.Failed() {
			return fmt.Errorf("FUNCTION RESTORE: %s", reply.Text)
		}
		server.restore(keys)
		server.recordWrite(false)
		return nil
	}, nil
}
