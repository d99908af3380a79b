package raftnode

import (
	"fmt"
	"io"
	"log"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"convoy/internal/system/logs"
)

// hcLog lets Raft, which logs through hclog, write into a zap logger.
type hcLog struct {
	hclog.Logger // discards the calls that are not defined below
	zap          *zap.Logger
	seldom       *zap.Logger // for messages that Raft repeats at every attempt to reach a member
	name         string
	with         []any
}

// repeatAfter is the pause between two warnings or errors with the same message. Without it,
// a member that is down for a day would cause 60 MB of log.
const repeatAfter = 5 * time.Minute

func newHCLog(z *zap.Logger) *hcLog {
	z = z.WithOptions(zap.AddCallerSkip(1))
	return &hcLog{Logger: hclog.NewNullLogger(), zap: z, seldom: logs.Seldom(z, repeatAfter)}
}

func (l *hcLog) Log(level hclog.Level, msg string, args ...any) {
	switch level {
	case hclog.Error:
		l.Error(msg, args...)
	case hclog.Warn:
		l.Warn(msg, args...)
	case hclog.Info:
		l.Info(msg, args...)
	default:
		l.Debug(msg, args...)
	}
}

func (l *hcLog) Trace(string, ...any)          {}
func (l *hcLog) Debug(msg string, args ...any) { l.zap.Debug(msg, fields(args)...) }

// Info logs at debug level, because the jobs' logs already tell of new leaders.
func (l *hcLog) Info(msg string, args ...any) { l.zap.Debug(msg, fields(args)...) }
func (l *hcLog) Warn(msg string, args ...any) { l.seldom.Warn(msg, fields(args)...) }

func (l *hcLog) Error(msg string, args ...any) {
	if msg == "failed to decode incoming command" { // a connection has ended, as at every stop
		l.Debug(msg, args...)
		return
	}
	l.seldom.Error(msg, fields(args)...)
}

// fields gives Raft's arguments our names. Raft has several for a member, so types decide too.
func fields(args []any) []zap.Field {
	return logs.Foreign(plain(args), func(key string, value any) (zap.Field, bool) {
		if strings.HasSuffix(key, "leader-id") {
			return zap.String("leader", fmt.Sprint(value)), true
		}
		switch v := value.(type) {
		case raft.Server:
			return zap.String("peer", string(v.ID)), true
		case raft.ServerID:
			return zap.String("peer", string(v)), true
		case raft.ServerAddress:
			return zap.String("address", string(v)), true
		case uint64:
			return zap.Uint64("term", v), key == "term"
		}
		return zap.String(key, fmt.Sprint(value)), key == "error"
	})
}

// plain formats hclog's deferred arguments.
func plain(args []any) []any {
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args = slices.Clone(args)
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	return args
}

func (l *hcLog) IsTrace() bool { return false }
func (l *hcLog) IsDebug() bool { return l.zap.Core().Enabled(zapcore.DebugLevel) }
func (l *hcLog) IsInfo() bool  { return l.IsDebug() }
func (l *hcLog) IsWarn() bool  { return true }
func (l *hcLog) IsError() bool { return true }

func (l *hcLog) ImpliedArgs() []any { return l.with }
func (l *hcLog) Name() string       { return l.name }

func (l *hcLog) With(args ...any) hclog.Logger {
	return &hcLog{Logger: l.Logger, zap: l.zap.With(fields(args)...), seldom: l.seldom.With(fields(args)...), name: l.name, with: append(l.with[:len(l.with):len(l.with)], args...)}
}

func (l *hcLog) Named(name string) hclog.Logger {
	if l.name != "" {
		name = l.name + "." + name
	}
	return l.ResetNamed(name)
}

func (l *hcLog) ResetNamed(name string) hclog.Logger {
	return &hcLog{Logger: l.Logger, zap: l.zap.Named(name), seldom: l.seldom.Named(name), name: name, with: l.with}
}

func (l *hcLog) SetLevel(hclog.Level)  {}
func (l *hcLog) GetLevel() hclog.Level { return hclog.Debug }
func (l *hcLog) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return log.New(l.StandardWriter(nil), "", 0)
}

func (l *hcLog) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return zapWriter{l.zap} }

type zapWriter struct{ zap *zap.Logger }

func (w zapWriter) Write(b []byte) (int, error) {
	w.zap.Debug("Raft reports", zap.ByteString("text", b))
	return len(b), nil
}
