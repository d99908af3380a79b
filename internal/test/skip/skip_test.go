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
