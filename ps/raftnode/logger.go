package raftnode

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/system/logs"
)

// hcLog lets Raft, which logs through hclog, write into a zap logger.
type hcLog struct {
	hclog.Logger // for the methods that Raft and raft-wal do not call
	zap          *zap.Logger
	seldom       *zap.Logger // for messages that Raft repeats at every attempt to reach a member
}

// repeatAfter is the pause between two warnings or errors with the same message. Without it,
// a member that is down for a day would cause 60 MB of log.
const repeatAfter = 5 * time.Minute

func newHCLog(z *zap.Logger) *hcLog {
	z = z.WithOptions(zap.AddCallerSkip(1))
	return &hcLog{Logger: hclog.NewNullLogger(), zap: z, seldom: logs.Seldom(z, repeatAfter)}
}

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

func (l *hcLog) With(args ...any) hclog.Logger {
	return &hcLog{Logger: l.Logger, zap: l.zap.With(fields(args)...), seldom: l.seldom.With(fields(args)...)}
}

func (l *hcLog) Named(name string) hclog.Logger {
	return &hcLog{Logger: l.Logger, zap: l.zap.Named(name), seldom: l.seldom.Named(name)}
}
