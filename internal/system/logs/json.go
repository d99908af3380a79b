package logs

import (
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// JSON returns the encoder of logs that programs read.
func JSON() zapcore.Encoder {
	c := zap.NewProductionEncoderConfig()
	c.TimeKey, c.EncodeTime = "time", zapcore.RFC3339NanoTimeEncoder
	return Printable(zapcore.NewJSONEncoder(c))
}
