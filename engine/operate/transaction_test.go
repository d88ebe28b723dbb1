package operate_test

import (
	"context"
	"errors"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

func TestActionsTakeEffectOnlyIfTheirTransactionCommits(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		c, head := s.Client, billing(s.Entries[0])
		session := must(s.database.Client().StartSession())
		defer session.EndSession(ctx)
		for _, step := range []struct {
			end     error
			actions int
		}{{errors.New("aborted"), 0}, {nil, 2}} {
			_, err := session.WithTransaction(ctx, func(ctx context.Context) (any, error) {
				if _, err := c.Skip(ctx, head, request); err != nil {
					return nil, err
				}
				if _, err := c.Retry(ctx, head, request); err != nil { // it must see the skip
					return nil, err
				}
				if _, err := c.Overview(ctx, operate.Scope{}); err != nil { // it must not abort
					return nil, err
				}
				return nil, step.end
			})
			if actions := must(c.Show(ctx, head)).Actions; !errors.Is(err, step.end) || len(actions) != step.actions {
				s.Errorf("a transaction that ends with %v: got %v, and the actions %+v", step.end, err, actions)
			}
		}
	})
}
