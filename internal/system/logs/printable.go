package logs

import (
	"go.uber.org/zap/buffer"
	"go.uber.org/zap/zapcore"

	"convoy/internal/text/printable"
)

// Printable makes an encoder escape what zap lets through to a terminal: direction marks, C1
// controls, and anything in a library's message. The values of fields stay the same.
func Printable(e zapcore.Encoder) zapcore.Encoder { return escaping{e} }

type escaping struct{ zapcore.Encoder }

func (e escaping) Clone() zapcore.Encoder { return escaping{e.Encoder.Clone()} }

func (e escaping) EncodeEntry(entry zapcore.Entry, fields []zapcore.Field) (*buffer.Buffer, error) {
	entry.Message = printable.Text(entry.Message)
	line, err := e.Encoder.EncodeEntry(entry, fields)
	if err == nil {
		text := printable.JSON(line.String())
		line.Reset()
		line.AppendString(text)
	}
	return line, err
}
