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

// An hclogAdapter is an hclog.Logger that forwards the log messages of
// hashicorp/raft and raft-wal to a zap logger.
type hclogAdapter struct {
	// The embedded no-op logger supplies the hclog methods that Raft and
	// raft-wal do not call.
	hclog.Logger
	zap *zap.Logger
	// rateLimited is the logger for warnings and errors. It suppresses repeats,
	// because Raft logs the same message at every attempt to reach a member
	// that is down.
	rateLimited *zap.Logger
}

// repeatedWarningInterval is the minimum time between two logged Raft warnings or
// errors with the same message. Without this limit, a member that is down for a
// day would cause 60 MB of log output.
const repeatedWarningInterval = 5 * time.Minute

func newHCLogAdapter(z *zap.Logger) *hclogAdapter {
	z = z.WithOptions(zap.AddCallerSkip(1))
	return &hclogAdapter{Logger: hclog.NewNullLogger(), zap: z, rateLimited: logs.Seldom(z, repeatedWarningInterval)}
}

func (l *hclogAdapter) Debug(msg string, args ...any) { l.zap.Debug(msg, toZapFields(args)...) }

// Info logs Raft's informational messages at debug level, because the job logs
// already report leader changes.
func (l *hclogAdapter) Info(msg string, args ...any) { l.zap.Debug(msg, toZapFields(args)...) }

func (l *hclogAdapter) Warn(msg string, args ...any) { l.rateLimited.Warn(msg, toZapFields(args)...) }

func (l *hclogAdapter) Error(msg string, args ...any) {
	// Raft logs the first error when a connection closes, as happens at every
	// shutdown. It also returns the second one, and snapshotSink decides whether
	// that is a failure. So log both at debug level.
	if msg == "failed to decode incoming command" || msg == "failed syncing parent directory" {
		l.Debug(msg, args...)
		return
	}
	l.rateLimited.Error(msg, toZapFields(args)...)
}

// toZapFields converts hclog's key-value arguments to zap fields with Convoy's
// field names. Raft uses several different keys for a member, so the type of a
// value also selects the field name.
func toZapFields(args []any) []zap.Field {
	return logs.Foreign(formatLazyLogArgs(args), func(key string, value any) (zap.Field, bool) {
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

// formatLazyLogArgs returns the log arguments with each lazy hclog.Format
// value replaced by its formatted string.
func formatLazyLogArgs(args []any) []any {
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
