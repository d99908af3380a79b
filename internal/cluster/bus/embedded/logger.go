package embedded

import (
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"convoy/internal/cluster/bus"
	"convoy/internal/system/logs"
	"convoy/keys"
)

// serverLogger implements the logger interface of nats-server. It forwards warnings and errors to zap,
// and discards all other levels.
type serverLogger struct {
	log            *zap.Logger
	rateLimitedLog *zap.Logger // logs each message once in ten seconds, for errors that any caller can provoke
}

func newServerLogger(log *zap.Logger) *serverLogger {
	log = log.Named("nats").WithOptions(zap.AddCallerSkip(2))
	return &serverLogger{log, logs.Seldom(log, 10*time.Second)}
}

func (l *serverLogger) Noticef(string, ...any) {}
func (l *serverLogger) Debugf(string, ...any)  {}
func (l *serverLogger) Tracef(string, ...any)  {}
func (l *serverLogger) Warnf(format string, v ...any) {
	l.write(zap.WarnLevel, fmt.Sprintf(format, v...))
}

func (l *serverLogger) Errorf(format string, v ...any) {
	l.write(zap.ErrorLevel, fmt.Sprintf(format, v...))
}
func (l *serverLogger) Fatalf(format string, v ...any) { l.Errorf(format, v...) } // an embedded server must not exit the process

func (l *serverLogger) write(level zapcore.Level, text string) {
	text = bus.RedactCredentials(text)
	switch {
	case strings.HasPrefix(text, "TLS certificate chain and hostname"): // ignore this warning: verifyRouteCert checks the routes' certificates
	case strings.HasSuffix(text, "handshake error: EOF"): // ignore liveness probes, which disconnect before the TLS handshake
	case strings.Contains(text, "TLS"), strings.Contains(text, "authentication"):
		text = strings.Replace(text, "tls: first record does not look like a TLS handshake", keys.ErrPlain.Error(), 1)
		text = strings.Replace(text, "remote error: tls: bad certificate", "the other side refuses this server's key: give it --tls with a key of this cluster", 1)
		l.rateLimitedLog.Warn("connection refused", zap.String("error", text))
	case strings.Contains(text, "Violation"):
		l.rateLimitedLog.Warn("subject refused", zap.String("error", text))
	default:
		l.log.Log(level, "the NATS server reports a problem", zap.String("error", text))
	}
}
