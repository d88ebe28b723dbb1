package lockstep

import (
	"fmt"
	"os"
	"testing"
)

func TestOnlyOurUserIsForwarded(t *testing.T) {
	const row = "   1: 0100007F:%04X 0100007F:9C40 01 00000000:00000000 00:00000000 00000000 %d 0 1234\n"
	table := "  sl  local_address rem_address\n" + fmt.Sprintf(row, 50001, os.Geteuid()) + fmt.Sprintf(row, 50002, os.Geteuid()+1)
	for port, want := range map[int]bool{50001: false, 50002: true} {
		if got := ofOtherUser(table, port, 40000); got != want {
			t.Errorf("port %d is of another user: %t, want %t", port, got, want)
		}
	}
}
