package skip

import "testing"

func TestUnder(t *testing.T) {
	t.Setenv(emulated, "")
	if Emulation.On() || (Race|Emulation).On() != race {
		t.Error("the test seems to run under emulation")
	}
	t.Setenv(emulated, "bochs")
	if !Bochs.On() || !Emulation.On() {
		t.Error("Bochs is not noticed")
	}
	t.Setenv(emulated, "1")
	if Bochs.On() || !Emulation.On() || !(Race | Emulation).On() || Race.On() != race {
		t.Error("emulation is not noticed")
	}
	skipped := false
	t.Run("skipped", func(t *testing.T) {
		defer func() { skipped = t.Skipped() }()
		Under(t, Race|Emulation, "to see that it does")
	})
	if !skipped {
		t.Error("the test was not skipped")
	}
}

func TestEachCaseRunsInOneTier(t *testing.T) {
	runs := func(long string, quick bool, also ...Where) (ran bool) {
		t.Run("", func(t *testing.T) {
			t.Setenv("TEST_LONG", long)
			Case(t, quick, also...)
			ran = true
		})
		return ran
	}
	t.Setenv(emulated, "1")
	if !runs("", true) || runs("1", true) {
		t.Error("a quick case must run without TEST_LONG, and only then")
	}
	if runs("", false) || !runs("1", false) {
		t.Error("a long case must run with TEST_LONG, and only then")
	}
	if !runs("", false, Emulation) || runs("", false, Bochs) {
		t.Error("a long case must also run in the ways that it names, and no others")
	}
}
