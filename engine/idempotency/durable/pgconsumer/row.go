package pgconsumer

// An event's ID and topic are the primary key of its row. PostgreSQL's text holds neither NUL nor
// invalid UTF-8, and an entry of its index has at most 2,704 bytes. A sender chooses the ID, so one
// that does not fit is stored as its digest. This is a stored format.

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// maxKey is how many bytes of ID and topic fit an entry of the index beside its headers, even if
// they cannot be compressed.
const maxKey = 2680

// insert runs a statement that claims the event's row, and reports whether that is new. The
// statement's further arguments follow the key.
func insert(ctx context.Context, tx pgport.Executor, claim *pgport.Statement, id, topic string, more ...any) (claimed bool, err error) {
	id, topic = asText(id), asText(topic)
	if len(id)+len(topic) > maxKey {
		// A longer key fits if it can be compressed, so another writer may have stored it whole.
		if found, err := isOneRow(tx.Exec(ctx, pgport.FindClaim, id, topic)); found || err != nil {
			return false, err
		}
		id = digest(id)
	}
	if len(id)+len(topic) > maxKey {
		topic = digest(topic)
	}
	return isOneRow(tx.Exec(ctx, claim, append([]any{id, topic}, more...)...))
}

func asText(name string) string {
	if utf8.ValidString(name) && !strings.Contains(name, "\x00") {
		return name
	}
	return digest(name)
}

func digest(name string) string {
	return fmt.Sprintf("fencepost-sha256:%x", sha256.Sum256([]byte(name)))
}

func isOneRow(rows int64, err error) (bool, error) {
	if err != nil {
		return false, classify(fmt.Errorf("durable: claim: %w", err))
	}
	return rows == 1, nil
}
