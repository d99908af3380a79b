//go:build long

package progress

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
)

// work counts to total, one unit a second.
func work(m *Meter, seconds, unit, total int64) {
	for done := range seconds {
		m.Set(done*unit, total)
		time.Sleep(time.Second - time.Microsecond)
	}
	m.Close()
	time.Sleep(time.Hour) // a closed meter stays silent
}

func TestMeterOnTerminal(t *testing.T) {
	t.Setenv("COLUMNS", "60")
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		work(start(&out, true, "short", "images"), 1, 1, 1)
		if out.Len() > 0 {
			t.Errorf("work of less than a second shows %q", out.String())
		}
		work(start(&out, true, "uploading \x1b[2J"+strings.Repeat("x", 99), Bytes), 5, 1<<20, 10<<20)
		shown := strings.Split(out.String(), eraseLine)
		const want = `uploading \x1b[2Jxxxxxxx  4 MiB of 10 MiB  1 MiB/s  6s left`
		if len(shown) != 42 || shown[31] != want || shown[41] != "" || strings.Contains(out.String(), "\n") {
			t.Errorf("%d drawings: %q", len(shown), shown)
		}
	})
}

func TestMeterInPipe(t *testing.T) {
	for _, tt := range []struct {
		seconds, total int64
		flags          []string
		want           string
	}{
		{29, 100, nil, ""},
		{61, 100, nil, "reading  30 of 100 images  1m10s left\nreading  60 of 100 images  40s left\n"},
		{31, 0, nil, "reading  30 images\n"},
		{61, 100, []string{"--no-progress"}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out bytes.Buffer
			c := &cobra.Command{}
			Flag(c)
			c.SetErr(&out)
			if err := c.ParseFlags(tt.flags); err != nil {
				t.Fatal(err)
			}
			work(Start(c, "reading", "images"), tt.seconds, 1, tt.total)
			if out.String() != tt.want {
				t.Errorf("%d s with %q: %q, want %q", tt.seconds, tt.flags, out.String(), tt.want)
			}
		})
	}
}
