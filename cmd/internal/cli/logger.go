package cli

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/pflag"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/term"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
)

// Logging has the flags of a server's log.
type Logging struct{ format, level string }

// Flags adds --log-format and --log-level.
func (l *Logging) Flags(flags *pflag.FlagSet) {
	flags.StringVar(&l.format, "log-format", "auto", "log format: console, json, or auto, which is console on a terminal and json otherwise")
	flags.StringVar(&l.level, "log-level", "info", "minimum log level: debug, info, warn or error")
	help.Logging.Add(flags, "log-format", "log-level")
}

// Open returns a logger to stderr.
func (l Logging) Open() (*zap.Logger, error) {
	log, err := newLogger(zapcore.Lock(os.Stderr), term.IsTerminal(int(os.Stderr.Fd())), l.format, l.level)
	return log, failure.Usage(err)
}

var levels = map[string]zapcore.Level{"debug": zapcore.DebugLevel, "info": zapcore.InfoLevel, "warn": zapcore.WarnLevel, "error": zapcore.ErrorLevel}

func newLogger(to zapcore.WriteSyncer, terminal bool, format, level string) (*zap.Logger, error) {
	at, known := levels[cmp.Or(level, "info")]
	if !known {
		return nil, fmt.Errorf("log level %q is unknown: use debug, info, warn or error", level)
	}
	var encoder zapcore.Encoder
	switch {
	case format == "console", (format == "auto" || format == "") && terminal:
		c := zap.NewDevelopmentEncoderConfig()
		c.EncodeTime = zapcore.TimeEncoderOfLayout("15:04:05.000")
		c.CallerKey, c.StacktraceKey = "", ""
		encoder = logs.Printable(zapcore.NewConsoleEncoder(c))
	case format == "json", format == "auto", format == "":
		encoder = logs.JSON()
	default:
		return nil, fmt.Errorf("log format %q is unknown: use auto, console or json", format)
	}
	return zap.New(zapcore.NewCore(encoder, to, at)), nil
}
