package main

import (
	"context"
	"errors"
	"fmt"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

func scopeFlags(command *cobra.Command, scope *operate.Scope) {
	command.Flags().StringVarP(&scope.Group, "group", "g", "", "consumer group")
	command.Flags().StringVarP(&scope.Topic, "topic", "t", "", "topic")
}

func groupFlag(command *cobra.Command, ref *operate.Ref) {
	command.Flags().StringVarP(&ref.Group, "group", "g", "", "consumer group, if several have the event")
}

func attemptFlag(command *cobra.Command, ref *operate.Ref) {
	command.Flags().IntVar(&ref.Attempt, "attempt", 0, "act only if this is still the latest attempt")
}

// selectors are the flags that choose what a command acts on, and take one value.
var selectors = []string{"group", "topic", "state", "error", "since", "until", "attempt"}

// once is the value of a flag that refuses a second, different value, which would replace the
// first.
type once struct {
	pflag.Value
	isSet bool
}

func (o *once) Set(text string) error {
	if o.isSet && text != o.String() {
		return fmt.Errorf("it takes one value, and already has %q; run the command once for each", o.String())
	}
	o.isSet = true
	return o.Value.Set(text)
}

func refuseRepeatedSelectors(command *cobra.Command) {
	for _, name := range selectors {
		if flag := command.Flags().Lookup(name); flag != nil {
			flag.Value = &once{Value: flag.Value}
		}
	}
}

// selection is a filter whose times and keys are still as they were typed.
type selection struct {
	operate.Filter
	since, until string
	keys         []string
	noKey        bool
}

func (s *selection) addFlags(command *cobra.Command, states ...operate.State) {
	scopeFlags(command, &s.Scope)
	flags := command.Flags()
	flags.StringVar((*string)(&s.State), "state", string(operate.Failed), fmt.Sprint("one of ", states))
	flags.StringArrayVar(&s.keys, "key", nil, "ordering `key`, in a topic that is ordered by key; repeatable")
	flags.BoolVar(&s.noKey, "no-key", false, "the events without a key, in such a topic")
	flags.StringVar(&s.ErrorContains, "error", "", "`text` in the error's message or code")
	flags.StringVar(&s.since, "since", "", "ended, last failed or dismissed at or after this `time`: 90m or 7d (ago), or RFC 3339")
	flags.StringVar(&s.until, "until", "", "ended, last failed or dismissed before this `time`")
}

func (s *selection) parse() (err error) {
	if slices.ContainsFunc(s.keys, func(key string) bool { return strings.TrimSpace(key) == "" }) {
		return invalid("--key is empty; --no-key selects the events without a key")
	}
	s.ErrorContains = strings.TrimSpace(s.ErrorContains)
	if s.Since, err = opsformat.ParseTime(s.since, time.Now()); err == nil {
		s.Until, err = opsformat.ParseTime(s.until, time.Now())
	}
	return err
}

// resolve returns the filter of a parsed selection, and names each key or text that matches
// nothing.
func (a *app) resolve(ctx context.Context, c *operate.Client, s selection) (operate.Filter, error) {
	filter := s.Filter
	for _, typed := range s.keys {
		key, err := opsformat.ResolveKey(ctx, c, s.Scope, typed)
		if err != nil {
			return filter, err
		}
		filter.OrderingKeys = append(filter.OrderingKeys, key)
	}
	if s.noKey {
		filter.OrderingKeys = append(filter.OrderingKeys, "")
	}
	if len(filter.OrderingKeys) == 0 && filter.ErrorContains != "" {
		return filter, a.noteIfUnmatched(ctx, c, filter)
	}
	for i := range filter.OrderingKeys {
		one := filter
		one.OrderingKeys = filter.OrderingKeys[i : i+1]
		if err := a.noteIfUnmatched(ctx, c, one); err != nil {
			return filter, err
		}
	}
	return filter, nil
}

func (a *app) noteIfUnmatched(ctx context.Context, c *operate.Client, f operate.Filter) error {
	if matches, err := opsformat.Matches(ctx, c, f); matches || err != nil {
		return err
	}
	var flags []string
	for _, key := range f.OrderingKeys {
		if key == "" {
			flags = append(flags, "--no-key")
		} else {
			flags = append(flags, "--key "+opsformat.QuoteKey(key))
		}
	}
	if f.ErrorContains != "" {
		flags = append(flags, fmt.Sprintf("--error %q", f.ErrorContains))
	}
	row(a.errOut, fmt.Sprintf("No %s delivery matches %s.", f.State, strings.Join(flags, " ")))
	return nil
}

func requestFlags(command *cobra.Command, request *operate.Request) {
	flags := command.Flags()
	flags.StringVarP(&request.Reason, "reason", "r", "", "why, for the record (required)")
	flags.StringVar(&request.By, "by", loginName(), "who, for the record")
	flags.BoolVar(&request.DryRun, "dry-run", false, "say what would happen, and change nothing")
	command.PreRunE = func(*cobra.Command, []string) error {
		if request.Reason == "" && !request.DryRun {
			return errors.New("say why with --reason; it is stored with the action")
		}
		return request.Validate()
	}
}

func loginName() string {
	if current, err := user.Current(); err == nil {
		return current.Username
	}
	return ""
}

func oneEvent(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("expected one event ID, got %d arguments", len(args))
	}
	return nil
}
