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

// hclogAdapter lets Raft, which logs through hclog, write into a zap logger.
type hclogAdapter struct {
	hclog.Logger // for the methods that Raft and raft-wal do not call
	zap          *zap.Logger
	rateLimited  *zap.Logger // for messages that Raft repeats at every attempt to reach a member
}

// repeatedLogInterval is the pause between two warnings or errors with the same message. Without it,
// a member that is down for a day would cause 60 MB of log.
const repeatedLogInterval = 5 * time.Minute

func newHCLogAdapter(z *zap.Logger) *hclogAdapter {
	z = z.WithOptions(zap.AddCallerSkip(1))
	return &hclogAdapter{Logger: hclog.NewNullLogger(), zap: z, rateLimited: logs.Seldom(z, repeatedLogInterval)}
}

func (l *hclogAdapter) Debug(msg string, args ...any) { l.zap.Debug(msg, toZapFields(args)...) }

// Info logs at debug level, because the jobs' logs already tell of new leaders.
func (l *hclogAdapter) Info(msg string, args ...any) { l.zap.Debug(msg, toZapFields(args)...) }
func (l *hclogAdapter) Warn(msg string, args ...any) { l.rateLimited.Warn(msg, toZapFields(args)...) }

func (l *hclogAdapter) Error(msg string, args ...any) {
	if msg == "failed to decode incoming command" { // a connection has ended, as at every stop
		l.Debug(msg, args...)
		return
	}
	l.rateLimited.Error(msg, toZapFields(args)...)
}

// toZapFields gives Raft's arguments our names. Raft has several for a member, so types decide too.
func toZapFields(args []any) []zap.Field {
	return logs.Foreign(formatDeferredArgs(args), func(key string, value any) (zap.Field, bool) {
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

// formatDeferredArgs formats hclog's deferred arguments.
func formatDeferredArgs(args []any) []any {
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args = slices.Clone(args)
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	return args
}

func (l *hclogAdapter) With(args ...any) hclog.Logger {
	return &hclogAdapter{Logger: l.Logger, zap: l.zap.With(toZapFields(args)...), rateLimited: l.rateLimited.With(toZapFields(args)...)}
}

func (l *hclogAdapter) Named(name string) hclog.Logger {
	return &hclogAdapter{Logger: l.Logger, zap: l.zap.Named(name), rateLimited: l.rateLimited.Named(name)}
}
