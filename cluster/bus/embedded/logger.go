package embedded

import (
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"convoy/cluster/bus"
	"convoy/internal/system/logs"
	"convoy/keys"
)

// logger forwards the server's warnings and errors to zap.
type logger struct {
	log    *zap.Logger
	seldom *zap.Logger // writes each message once in ten seconds, for what strangers can cause
}

func newLogger(log *zap.Logger) *logger {
	log = log.Named("nats").WithOptions(zap.AddCallerSkip(2))
	return &logger{log, logs.Seldom(log, 10*time.Second)}
}

func (l *logger) Noticef(string, ...any)        {}
func (l *logger) Debugf(string, ...any)         {}
func (l *logger) Tracef(string, ...any)         {}
func (l *logger) Warnf(format string, v ...any) { l.write(zap.WarnLevel, fmt.Sprintf(format, v...)) }

func (l *logger) Errorf(format string, v ...any) { l.write(zap.ErrorLevel, fmt.Sprintf(format, v...)) }
func (l *logger) Fatalf(format string, v ...any) { l.Errorf(format, v...) } // do not end the process

func (l *logger) write(level zapcore.Level, text string) {
	text = bus.Redact(text)
	switch {
	case strings.HasPrefix(text, "TLS certificate chain and hostname"): // guard.checkRoute verifies them
	case strings.HasSuffix(text, "handshake error: EOF"): // probes only connect
	case strings.Contains(text, "TLS"), strings.Contains(text, "authentication"):
		text = strings.Replace(text, "tls: first record does not look like a TLS handshake", keys.ErrPlain.Error(), 1)
		text = strings.Replace(text, "remote error: tls: bad certificate", "the other side refuses this server's key: give it --tls with a key of this cluster", 1)
		l.seldom.Warn("connection refused", zap.String("error", text))
	case strings.Contains(text, "Violation"):
		l.seldom.Warn("subject refused", zap.String("error", text))
	default:
		l.log.Log(level, "the NATS server reports a problem", zap.String("error", text))
	}
}
