package coordinator

import (
	"context"
	"fmt"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"

	"convoy/internal/system/logs"
)

// logFieldNameByGRPCName maps the field names of the gRPC logging interceptor to the names in Convoy's log.
// Fields that are not listed are dropped.
var logFieldNameByGRPCName = map[string]string{"grpc.method": "call", "grpc.code": "result", "grpc.error": "error", "peer.address": "from"}

// logCall writes a message of the gRPC logging interceptor to the coordinator's zap logger.
func (c *callInterceptor) logCall(_ context.Context, level logging.Level, msg string, fields ...any) {
	zapLevel := zap.DebugLevel
	if level >= logging.LevelError { // logLevelForCode returns only LevelError or LevelDebug
		zapLevel = zap.ErrorLevel
	}
	if line := c.log.Check(zapLevel, msg); line != nil {
		line.Write(logs.Foreign(fields, func(key string, value any) (zap.Field, bool) {
			return zap.String(logFieldNameByGRPCName[key], fmt.Sprint(value)), logFieldNameByGRPCName[key] != ""
		})...)
	}
}

// logLevelForCode returns the log level for a gRPC call that ended with a status code. Only faults of
// this coordinator are logged as errors. Failures that a client or an election causes are not.
func logLevelForCode(code codes.Code) logging.Level {
	switch code {
	case codes.Internal, codes.DataLoss, codes.Unknown:
		return logging.LevelError
	default:
		return logging.LevelDebug
	}
}
