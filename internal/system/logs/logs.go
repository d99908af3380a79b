// Package logs has the code that the log statements of all processes share.
//
// A message is a constant, and whatever varies is a field. docs/reference/logs.md lists the fields.
// This package's test checks all statements against that list.
package logs

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Seldom returns a logger that writes each message at most once in an interval.
func Seldom(log *zap.Logger, interval time.Duration) *zap.Logger {
	return log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, interval, 1, 0)
	}))
}

// Line is a log statement as a value, for machines that do no I/O.
type Line struct {
	Message string
	Fields  []zap.Field
}

// Event returns a Line.
func Event(message string, fields ...zap.Field) Line { return Line{message, fields} }

// Write logs the line, with more fields in front.
func (l Line) Write(log *zap.Logger, level zapcore.Level, more ...zap.Field) {
	log.Log(level, l.Message, append(more, l.Fields...)...)
}

// Foreign converts a library's alternating keys and values. known returns the fields that we have
// a name for. The others go into "detail" as text, where they cannot collide with ours.
func Foreign(pairs []any, known func(key string, value any) (zap.Field, bool)) []zap.Field {
	var fields, detail []zap.Field
	for ; len(pairs) >= 2; pairs = pairs[2:] {
		key := fmt.Sprint(pairs[0])
		if f, ok := known(key, pairs[1]); ok && !slices.ContainsFunc(fields, func(g zap.Field) bool { return g.Key == f.Key }) {
			fields = append(fields, f)
		} else {
			detail = append(detail, zap.String(key, fmt.Sprint(pairs[1])))
		}
	}
	if len(detail) > 0 {
		fields = append(fields, zap.Dict("detail", detail...))
	}
	return fields
}
