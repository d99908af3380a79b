package logs

import (
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/buffer"
	"go.uber.org/zap/zapcore"
)

// JSON returns the encoder of logs that programs read.
func JSON() zapcore.Encoder {
	c := zap.NewProductionEncoderConfig()
	c.TimeKey, c.EncodeTime = "time", zapcore.RFC3339NanoTimeEncoder
	return Printable(withAliases{zapcore.NewJSONEncoder(c)})
}

// aliases are the names that commit ab39832 gave some fields. Users' queries may depend on them.
var aliases = []struct{ message, key, released string }{
	{"serving", "path", "folder"},
	{"leadership", "leading", "here"},
	{"job submitted", "recipe_hash", "recipe"},
	{"a call panicked", "error", "panic"},
	{"members changed", "text", "what"},
	{"coordinators vote", "may_be_lost", "may be lost"},
	{"connected to NATS", "url", "server"},
	{"handing leadership over", "peer", "to"},
	{"messages to NATS are lost", "count", "messages"},
	{"dropped malformed messages", "count", "messages"},
	{"this replica is not complete yet", "text", "lacks"},
	{"lost the connection to NATS, reconnecting", "url", "servers"},
	{"a replica that is ready did not get its vote, trying again", "peer", "member"},
	{"the ledger is damaged; it is set aside, and its rows are fetched from the other replicas", "path", "aside"},
	{"ledger rows not written, trying again with the next ones", "step", "first step"},
	{"this coordinator waits to be added to the cluster", "advice", "add it with"},
}

// withAliases writes a field under its released name too.
type withAliases struct{ zapcore.Encoder }

func (e withAliases) Clone() zapcore.Encoder { return withAliases{e.Encoder.Clone()} }

func (e withAliases) EncodeEntry(entry zapcore.Entry, fields []zap.Field) (*buffer.Buffer, error) {
	all := slices.Clip(fields)
	for _, f := range fields {
		for _, a := range aliases {
			if a.message == entry.Message && a.key == f.Key {
				f.Key = a.released
				all = append(all, f)
			}
		}
	}
	return e.Encoder.EncodeEntry(entry, all)
}
