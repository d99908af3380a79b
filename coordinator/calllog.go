package coordinator

import (
	"context"
	"fmt"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"

	"convoy/internal/system/logs"
)

// callFields has our names for the fields of the logging interceptor.
var callFields = map[string]string{"grpc.method": "call", "grpc.code": "result", "grpc.error": "error", "peer.address": "from"}

// logCall writes a line of the logging interceptor to the log.
func (s *guard) logCall(_ context.Context, level logging.Level, msg string, fields ...any) {
	at := zap.DebugLevel
	if level >= logging.LevelError { // callLevel has no others
		at = zap.ErrorLevel
	}
	if line := s.log.Check(at, msg); line != nil {
		line.Write(logs.Foreign(fields, func(key string, value any) (zap.Field, bool) {
			return zap.String(callFields[key], fmt.Sprint(value)), callFields[key] != ""
		})...)
	}
}

// callLevel is the level at which the end of a call is logged. Only faults of this
// coordinator are errors, not those of a client or of an election.
func callLevel(code codes.Code) logging.Level {
	switch code {
	case codes.Internal, codes.DataLoss, codes.Unknown:
		return logging.LevelError
	default:
		return logging.LevelDebug
	}
}
