package cli

import (
	"strings"
	"testing"

	"go.uber.org/zap/zapcore"
)

func TestLogger(t *testing.T) {
	for _, tt := range []struct {
		format, level string
		terminal      bool
		want, wantNot string
	}{
		{"auto", "", false, `"msg":"hello"`, "whisper"},
		{"", "info", true, "hello", "{"},
		{"json", "debug", true, `"msg":"whisper"`, "\t"},
		{"console", "warn", false, "beware", "hello"},
	} {
		var b strings.Builder
		log, err := newLogger(zapcore.AddSync(&b), tt.terminal, tt.format, tt.level)
		if err != nil {
			t.Fatal(err)
		}
		log.Debug("whisper")
		log.Info("hello")
		log.Warn("beware")
		if out := b.String(); !strings.Contains(out, tt.want) || strings.Contains(out, tt.wantNot) {
			t.Errorf("%+v: %q", tt, out)
		}
	}
	for _, tt := range [][3]string{{"xml", "", `"xml" is unknown: use auto, console`}, {"", "loud", `"loud" is unknown: use debug`}} {
		if _, err := (Logging{tt[0], tt[1]}).Open(); err == nil || !strings.Contains(err.Error(), tt[2]) {
			t.Errorf("error %v, want %s", err, tt[2])
		}
	}
}
