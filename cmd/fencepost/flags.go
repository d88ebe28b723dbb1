package main

import (
	"errors"
	"fmt"
	"os/user"
	"time"

	"github.com/spf13/cobra"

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

// selection is a filter whose times are not parsed yet.
type selection struct {
	operate.Filter
	since, until string
}

func (s *selection) addFlags(command *cobra.Command, states ...operate.State) {
	scopeFlags(command, &s.Scope)
	flags := command.Flags()
	flags.StringVar((*string)(&s.State), "state", string(operate.Failed), fmt.Sprint("one of ", states))
	flags.StringVar(&s.OrderingKey, "key", "", "ordering `key`, in a topic that is ordered by key")
	flags.StringVar(&s.ErrorContains, "error", "", "`text` in the error's message or code")
	flags.StringVar(&s.since, "since", "", "ended, last failed or dismissed at or after this `time`: 90m or 7d (ago), or RFC 3339")
	flags.StringVar(&s.until, "until", "", "ended, last failed or dismissed before this `time`")
}

func (s *selection) parse() (err error) {
	if s.Since, err = opsformat.ParseTime(s.since, time.Now()); err == nil {
		s.Until, err = opsformat.ParseTime(s.until, time.Now())
	}
	return err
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
