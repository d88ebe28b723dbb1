package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

func (a *app) status() *cobra.Command {
	var scope operate.Scope
	command := &cobra.Command{
		Use: "status", Short: "Count deliveries by group, topic and state", Args: cobra.NoArgs,
		RunE: a.connected(func(ctx context.Context, c *operate.Client, _ []string) error {
			topics, err := c.Overview(ctx, scope)
			if err != nil {
				return err
			}
			return output(a, topics, printStatus)
		}),
	}
	scopeFlags(command, &scope)
	return command
}

func (a *app) list() *cobra.Command {
	var selected selection
	var query operate.Query
	command := &cobra.Command{
		Use: "list", Short: "List deliveries in a state, by group and topic", Args: cobra.NoArgs,
		Example: "  fencepost list --group billing --error 503 --since 2h",
		RunE: a.connected(func(ctx context.Context, c *operate.Client, _ []string) error {
			if err := selected.parse(); err != nil {
				return err
			}
			filter, err := a.resolve(ctx, c, selected)
			if err != nil {
				return err
			}
			query.Filter = filter
			page, err := c.List(ctx, query)
			if err != nil {
				return err
			}
			return output(a, page, printPage)
		}),
	}
	selected.addFlags(command, operate.States()...)
	command.Flags().IntVar(&query.Limit, "limit", 50, "page size, at most 500")
	command.Flags().StringVar(&query.After, "after", "", "the `token` of the previous page")
	return command
}

func (a *app) show() *cobra.Command {
	var ref operate.Ref
	command := &cobra.Command{
		Use: "show EVENT", Short: "Show a delivery with its event and attempts", Args: oneEvent,
		RunE: a.connected(func(ctx context.Context, c *operate.Client, args []string) error {
			ref.EventID = opsformat.EventID(args[0])
			detail, err := c.Show(ctx, ref)
			if errors.Is(err, operate.ErrNotFound) {
				// The exit status still says that there is no delivery.
				if event, eventErr := c.Event(ctx, ref.EventID); eventErr == nil {
					return errors.Join(err, output(a, undelivered{ref.EventID, event}, printUndelivered))
				}
			}
			if err != nil {
				return err
			}
			shown := delivery{Detail: detail}
			shown.Cause, shown.Stuck, err = c.Standstill(ctx, detail.Scope)
			if err != nil {
				return err
			}
			return output(a, shown, printDetail)
		}),
	}
	groupFlag(command, &ref)
	return command
}
