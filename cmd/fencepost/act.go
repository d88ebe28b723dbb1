package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

// deliveryAction is an action on one delivery, or on all that match.
type deliveryAction struct {
	kind, summary, example string
	states                 []operate.State // that --all can select
	one                    func(*operate.Client, context.Context, operate.Ref, operate.Request) (operate.Result, error)
	all                    func(*operate.Client, context.Context, operate.Filter, operate.Request) (operate.Result, error)
}

var (
	retryAction = deliveryAction{
		kind: "retry", summary: "Give failed deliveries their next attempt, or run waiting ones now",
		example: `  fencepost retry --all --group billing --error 503 --reason "provider is back"`,
		states:  []operate.State{operate.Failed, operate.Retrying, operate.Skipped, operate.Dismissed},
		one:     (*operate.Client).Retry, all: (*operate.Client).RetryAll,
	}
	dismissAction = deliveryAction{
		kind: "dismiss", summary: "Give up on failed deliveries, so that they and their events can expire",
		example: `  fencepost dismiss --all --group billing --error "unknown account" --reason "closed accounts"`,
		states:  []operate.State{operate.Failed},
		one:     (*operate.Client).Dismiss, all: (*operate.Client).DismissAll,
	}
)

func (a *app) onDeliveries(action deliveryAction) *cobra.Command {
	var (
		selected selection
		ref      operate.Ref
		request  operate.Request
		all, yes bool
	)
	command := &cobra.Command{
		Use: action.kind + " {EVENT | --all}", Short: action.summary, Example: action.example,
		Args: func(command *cobra.Command, args []string) error {
			if len(args) > 1 || all == (len(args) == 1) {
				return errors.New("expected either one event ID or --all")
			}
			for _, name := range []string{"topic", "key", "no-key", "state", "error", "since", "until"} {
				if !all && command.Flags().Changed(name) {
					return fmt.Errorf("--%s needs --all", name)
				}
			}
			return selected.parse()
		},
		RunE: a.connected(func(ctx context.Context, c *operate.Client, args []string) error {
			if all {
				filter, err := a.resolve(ctx, c, selected)
				if err != nil {
					return err
				}
				return a.onAll(ctx, c, action, filter, request, yes)
			}
			ref.Group, ref.EventID = selected.Group, opsformat.EventID(args[0])
			result, err := action.one(c, ctx, ref, request)
			return a.report(action.kind, request, result, err)
		}),
	}
	selected.addFlags(command, action.states...)
	attemptFlag(command, &ref)
	requestFlags(command, &request)
	command.Flags().BoolVar(&all, "all", false, action.kind+" all that match")
	command.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	command.MarkFlagsMutuallyExclusive("all", "attempt")
	return command
}

func (a *app) onAll(
	ctx context.Context, c *operate.Client, action deliveryAction, filter operate.Filter, request operate.Request, yes bool,
) error {
	if !yes && !request.DryRun {
		plan, err := action.all(c, ctx, filter, operate.Request{DryRun: true})
		if err != nil || plan.Changed == 0 {
			return a.report(action.kind, operate.Request{DryRun: true}, plan, err)
		}
		a.printCaveats(plan)
		fmt.Fprintln(a.errOut, opsformat.Outcome(action.kind, plan, true))
		if err := a.confirm(ctx); err != nil {
			return err
		}
		filter.Until = plan.Until
	}
	result, err := action.all(c, ctx, filter, request)
	if err != nil && !result.Until.IsZero() && !request.DryRun {
		return fmt.Errorf("%w\n%s at least %s. To go on, repeat the command with --until %s",
			err, opsformat.PastTense[action.kind], opsformat.Deliveries(result.Changed), result.Until.Format(time.RFC3339Nano))
	}
	return a.report(action.kind, request, result, err)
}

func (a *app) confirm(ctx context.Context) error {
	if !a.interactive {
		return invalid("there is no terminal to ask; pass --yes")
	}
	fmt.Fprint(a.errOut, "Continue? [y/N] ")
	answers := make(chan string, 1)
	go func() { // so that Ctrl-C ends the wait
		line, _ := bufio.NewReader(a.in).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case answer := <-answers:
		if answer == "y" || answer == "yes" {
			return nil
		}
	case <-ctx.Done():
	}
	return errors.New("cancelled; nothing was changed")
}

func (a *app) skip() *cobra.Command {
	var ref operate.Ref
	var request operate.Request
	command := &cobra.Command{
		Use: "skip EVENT", Short: "Cancel a delivery that waits, or whose running attempt fails", Args: oneEvent,
		RunE: a.connected(func(ctx context.Context, c *operate.Client, args []string) error {
			ref.EventID = opsformat.EventID(args[0])
			request.IfItFails = true
			result, err := c.Skip(ctx, ref, request)
			return a.report("skip", request, result, err)
		}),
	}
	groupFlag(command, &ref)
	attemptFlag(command, &ref)
	requestFlags(command, &request)
	return command
}

func (a *app) remove() *cobra.Command {
	var yes bool
	command := a.topicAction("remove", "Delete a paused subscription and its history, after its replicas have stopped",
		func(c *operate.Client, ctx context.Context, scope operate.Scope, request operate.Request) (operate.Result, error) {
			if yes || request.DryRun {
				return c.Remove(ctx, scope, request)
			}
			plan, err := c.Remove(ctx, scope, operate.Request{DryRun: true})
			if err == nil {
				a.printCaveats(plan)
				fmt.Fprintln(a.errOut, opsformat.Outcome("remove", plan, true))
				err = a.confirm(ctx)
			}
			if err != nil {
				return operate.Result{}, err
			}
			return c.Remove(ctx, scope, request)
		})
	command.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	return command
}

func (a *app) topicAction(
	kind, summary string,
	act func(*operate.Client, context.Context, operate.Scope, operate.Request) (operate.Result, error),
) *cobra.Command {
	var scope operate.Scope
	var request operate.Request
	command := &cobra.Command{
		Use: kind + " --group GROUP --topic TOPIC", Short: summary, Args: cobra.NoArgs,
		RunE: a.connected(func(ctx context.Context, c *operate.Client, _ []string) error {
			result, err := act(c, ctx, scope, request)
			return a.report(kind, request, result, err)
		}),
	}
	scopeFlags(command, &scope)
	requestFlags(command, &request)
	return command
}

func (a *app) report(kind string, request operate.Request, result operate.Result, err error) error {
	switch {
	case err != nil && request.DryRun:
		return err
	case err != nil && kind == "remove" && (result.Changed > 0 || errors.Is(err, store.ErrUnknownOutcome)):
		return fmt.Errorf("%w\nThe removal may be incomplete: repeat the command", err)
	case err != nil && result.Changed > 0:
		return fmt.Errorf("%w\nThe %s is stored, and a replica will complete it", err, kind)
	case errors.Is(err, store.ErrUnknownOutcome):
		return fmt.Errorf("%w\nThe %s may have taken effect: check with show or status", err, kind)
	case err != nil:
		return err
	}
	a.printCaveats(result)
	err = output(a, result, func(w io.Writer, r operate.Result) {
		row(w, opsformat.Outcome(kind, r, request.DryRun))
	})
	if err == nil && len(result.Refused) > 0 {
		return fmt.Errorf("%w: some deliveries cannot be retried", operate.ErrRefused)
	}
	return err
}

func (a *app) printCaveats(result operate.Result) {
	for _, warning := range result.Warnings {
		row(a.errOut, "Warning: "+warning+".")
	}
	for _, refusal := range result.Refused {
		row(a.errOut, opsformat.Deliveries(refusal.Count)+" left out: "+refusal.Reason+".")
	}
}
