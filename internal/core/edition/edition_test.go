package edition

import (
	"strings"
	"testing"
)

func TestVariableOverridesTheOptionWhichOverridesTheDefault(t *testing.T) {
	defer func() { Default = 1 }()
	for _, c := range []struct {
		ofModule Edition
		option   int
		variable string
		want     Edition
	}{
		{1, 0, "", 1}, {2, 0, "", 2}, {2, 1, "", 1}, {1, 2, "", 2}, {1, 1, "2", 2}, {2, 2, " 1 ", 1}, {1, 0, "Latest", Latest},
	} {
		Default = c.ofModule
		t.Setenv(Variable, c.variable)
		if got, err := Of(c.option); got != c.want || err != nil {
			t.Errorf("%+v: got %d, %v", c, got, err)
		}
	}
}

func TestUnknownEditionNamesItsSource(t *testing.T) {
	for _, text := range []string{"0", "-1", "99", "new", "2.0"} {
		t.Setenv(Variable, text)
		if _, err := Of(1); err == nil || !strings.Contains(err.Error(), Variable) {
			t.Errorf("%s: got %v", text, err)
		}
	}
	t.Setenv(Variable, "1")
	for _, option := range []int{-1, int(Latest) + 1} {
		if _, err := Of(option); err == nil || !strings.Contains(err.Error(), "Options.Edition") {
			t.Errorf("%d: got %v", option, err)
		}
	}
}

func TestEachNamedCheckIsNewerThanTheFirstEdition(t *testing.T) {
	for check := range Check(len(since)) {
		if Edition(1).Has(check) != (check == 0) || !Latest.Has(check) {
			t.Errorf("check %d counts from edition %d", check, since[check])
		}
	}
}
