package bus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/numeric/floats"
)

// chunk is chunk number i of a gradient, of n floats that differ in every bit
// pattern worth carrying: NaN with a payload, both zeros, a denormal.
func chunk(from string, i uint32, n int) Message {
	data := make([]float32, n)
	for k := range data {
		data[k] = math.Float32frombits(0x3f800000 + i<<10 + uint32(k))
	}
	special := []uint32{0x7fc12345, 0x80000000, 0, 1, 0xff800000}
	for k := range min(n, len(special)) {
		data[k] = math.Float32frombits(special[k])
	}
	return Message{Envelope: &api.Envelope{
		Body: &api.Envelope_Gradient{Gradient: &api.Gradient{
			RecipeHash: bytes.Repeat([]byte{7}, 32), Step: 41, Chunk: i, Chunks: 1000,
		}},
		Term: 3, Job: "lenet-7", From: from,
	}, Data: data}
}

func plan(version uint64) Message {
	return Message{Envelope: &api.Envelope{
		Body: &api.Envelope_Plan{Plan: &api.Plan{Version: version, Leader: "c1", Step: 8}}, From: "c1",
	}}
}

// everyKind is one message of each kind.
func everyKind() []Message {
	partial := &api.Partial{Step: 9, Low: 4, High: 8, Chunks: 2, LossSum: math.Inf(1), Correct: 5, Examples: 128, Top5: 9}
	all := []Message{
		{Envelope: &api.Envelope{Body: &api.Envelope_Hello{Hello: &api.Hello{Incarnation: "a", Leaving: true}}}},
		plan(1),
		{Envelope: &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{Step: 3, Low: 2, High: 4}}}},
		{Envelope: &api.Envelope{Body: &api.Envelope_Partial{Partial: partial}}, Data: []float32{1, 2, 3}},
		{Envelope: &api.Envelope{Body: &api.Envelope_Partial{Partial: &api.Partial{Chunks: 1}}}}, // an evaluation
		chunk("c1", 0, 1000),
		{Envelope: &api.Envelope{Bf16: true, Exact: []*api.Exact{{First: 1, Values: []float32{1.001}}}, Body: &api.Envelope_Part{Part: &api.Part{}}}, Data: []float32{1, 1.001, 2}},
		{Envelope: &api.Envelope{Bf16: true, Body: &api.Envelope_Partial{Partial: &api.Partial{Low: 4, High: 8, Chunks: 1}}}, Data: []float32{1, -2.5, float32(math.Inf(-1)), 0x1p-126}},
		{Envelope: &api.Envelope{Body: &api.Envelope_Row{Row: &api.StepRow{Step: 4, Chain: make([]byte, 32)}}}},
		{Envelope: &api.Envelope{Body: &api.Envelope_Ack{Ack: &api.Ack{Replica: "c2", Received: 7}}}},
		{Envelope: &api.Envelope{Body: &api.Envelope_Head{Head: &api.Head{Leader: "c1", Step: 7}}}},
	}
	for _, m := range all {
		m.From = "c1"
	}
	return all
}

func sameMessage(a, b Message) bool {
	return proto.Equal(a.Envelope, b.Envelope) && bytes.Equal(floats.Bytes(a.Data), floats.Bytes(b.Data))
}

func mustEncode(t testing.TB, m Message) []byte {
	t.Helper()
	frame, err := Encode(nil, m)
	if err := errors.Join(m.Validate(), err); err != nil {
		t.Fatal(err)
	}
	return frame
}

func TestFrameCarriesEveryKind(t *testing.T) {
	for _, m := range everyKind() {
		got, err := Decode(mustEncode(t, m))
		if err != nil {
			t.Fatalf("%T: %v", m.Body, err)
		}
		if !sameMessage(got, m) {
			t.Errorf("%T: got %v, want %v", m.Body, got, m)
		}
	}
}

// A frame of bfloat16 is half as long.
func TestFrameOfBF16(t *testing.T) {
	data := make([]float32, 1000)
	gradient := func(bf16 bool) int {
		return len(mustEncode(t, Message{Envelope: &api.Envelope{From: "c1", Bf16: bf16, Body: &api.Envelope_Gradient{Gradient: &api.Gradient{Chunks: 1}}}, Data: data}))
	}
	if full, half := gradient(false), gradient(true); full-half < 1990 || full-half > 2000 {
		t.Errorf("1000 floats take %d bytes, and %d as bfloat16", full, half)
	}
}

func TestEncodeAppends(t *testing.T) {
	m := chunk("c1", 1, 3)
	frame, err := Encode([]byte("before"), m)
	if err != nil {
		t.Fatal(err)
	}
	if want := append([]byte("before"), mustEncode(t, m)...); !bytes.Equal(frame, want) {
		t.Errorf("frame behind other bytes is %x, want %x", frame, want)
	}
}

// badMessages do not pass Validate, and no transport may accept them. Only InProcessTransport accepts
// any length.
func badMessages() map[string]Message {
	finer := chunk("c1", 0, 4)
	finer.Bf16 = true
	exact := func(bf16 bool, firsts ...uint32) Message {
		m := chunk("c1", 0, 4)
		m.Bf16, m.Data = bf16, []float32{1.001, 1, 1, 1}
		for _, first := range firsts {
			m.Exact = append(m.Exact, &api.Exact{First: first, Values: m.Data[:2]})
		}
		return m
	}
	return map[string]Message{
		"exact without bf16":  exact(false, 0),
		"exact past the end":  exact(true, 0, 3),
		"exact twice":         exact(true, 0, 1),
		"exact elsewhere":     exact(true, 2),
		"no envelope":         {},
		"no body":             {Envelope: &api.Envelope{From: "c1"}},
		"no sender":           {Envelope: &api.Envelope{Body: plan(1).Body}},
		"a job of two words":  {Envelope: &api.Envelope{Body: plan(1).Body, From: "c1", Job: "a b"}},
		"floats after a plan": {Envelope: plan(1).Envelope, Data: []float32{1}},
		"no bfloat16":         finer,
		"longer than allowed": chunk("c1", 0, MaxEncodedMessageBytes/4),
	}
}

func TestCheckRefuses(t *testing.T) {
	for name, m := range badMessages() {
		if m.Validate() == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// Processes of different releases must read each other's messages.
func TestChecksumOfAllReleases(t *testing.T) {
	frame := mustEncode(t, chunk("c1", 0, 4))
	if got, want := binary.LittleEndian.Uint64(frame), digest.Bytes(frame[checksumBytes:]); got != want {
		t.Errorf("checksum %x, want the xxh3 of the rest, %x", got, want)
	}
}

// withChecksum sets the checksum of a frame whose other bytes were chosen.
func withChecksum(frame []byte) []byte {
	binary.LittleEndian.PutUint64(frame, digest.Bytes(frame[checksumBytes:]))
	return frame
}

// envelopeFrame returns the frame of an encoded envelope without floats.
func envelopeFrame(head ...byte) []byte {
	return withChecksum(append(binary.LittleEndian.AppendUint32(make([]byte, checksumBytes), uint32(len(head))), head...))
}

func TestDecodeRefuses(t *testing.T) {
	good := mustEncode(t, chunk("c1", 0, 4))
	alter := func(f func([]byte) []byte) []byte { return f(bytes.Clone(good)) }
	without := func(bytes int) []byte { // of the floats
		return alter(func(b []byte) []byte { return append(b[:framePrefixBytes], b[framePrefixBytes+bytes:]...) })
	}
	tests := map[string]struct {
		frame []byte
		want  string
	}{
		"empty":             {nil, "a frame of 0 bytes"},
		"eleven bytes":      {good[:11], "a frame of 11 bytes"},
		"too long":          {make([]byte, MaxEncodedMessageBytes+1), "a frame of"},
		"head beyond frame": {alter(func(b []byte) []byte { binary.LittleEndian.PutUint32(b[checksumBytes:], math.MaxUint32); return b }), "a head of"},
		"head not proto":    {envelopeFrame(0xff), "decode head"},
		"head altered":      {alter(func(b []byte) []byte { b[len(b)-3] ^= 4; return b }), "checksum of a frame"},
		"no body":           {envelopeFrame(), "no body"},
		"half a float":      {withChecksum(without(2)), "not a whole number"},
		"a float short":     {without(4), "checksum of a frame"},
		"a bit flipped":     {alter(func(b []byte) []byte { b[framePrefixBytes] ^= 1; return b }), "checksum of a frame"},
		"floats after a plan": {
			withChecksum(slices.Insert(mustEncode(t, plan(1)), framePrefixBytes, 0, 0, 0, 0)), "floats follow",
		},
	}
	for name, test := range tests {
		if _, err := Decode(test.frame); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: error %v, want one with %q", name, err, test.want)
		}
	}
}

// FuzzHead is like FuzzDecode, but gives each fuzzed envelope a correct checksum.
func FuzzHead(f *testing.F) {
	for _, m := range everyKind() {
		head, err := proto.Marshal(m.Envelope)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(head)
	}
	f.Fuzz(func(t *testing.T, head []byte) {
		m, err := Decode(envelopeFrame(head...))
		if err != nil {
			return
		}
		if CheckName(m.From) != nil || m.NewRejection(DuplicateOrUnneeded).MessageKind == "" {
			t.Fatalf("decoded %v", m)
		}
		if again, err := Decode(mustEncode(t, m)); err != nil || !sameMessage(again, m) {
			t.Fatalf("%v became %v, %v", m, again, err)
		}
	})
}

func FuzzDecode(f *testing.F) {
	for _, m := range everyKind() {
		frame := mustEncode(f, m)
		f.Add(frame)
		f.Add(frame[:len(frame)/2])
	}
	f.Add(make([]byte, framePrefixBytes))
	f.Fuzz(func(t *testing.T, frame []byte) {
		m, err := Decode(frame)
		if err != nil {
			return
		}
		if err := m.Validate(); err != nil {
			t.Fatalf("decoded message is malformed: %v", err)
		}
		again, err := Decode(mustEncode(t, m))
		if err != nil || !sameMessage(again, m) {
			t.Fatalf("%v became %v, %v", m, again, err)
		}
	})
}

// TestNoBitChangesUnnoticed flips each bit of a frame in turn.
func TestNoBitChangesUnnoticed(t *testing.T) {
	for _, m := range []Message{plan(3), chunk("c1", 2, 5)} {
		frame := mustEncode(t, m)
		for bit := range 8 * len(frame) {
			frame[bit/8] ^= 1 << (bit % 8)
			if got, err := Decode(frame); err == nil {
				t.Errorf("%T with bit %d flipped is %v", m.Body, bit, got)
			}
			frame[bit/8] ^= 1 << (bit % 8)
		}
	}
}

func TestCheckName(t *testing.T) {
	for _, name := range []string{"c1", "worker-3", "A_b", strings.Repeat("x", 64)} {
		if err := CheckName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{"", "a.b", "a b", "*", ">", "a\n", "ä", strings.Repeat("x", 65)} {
		if CheckName(name) == nil {
			t.Errorf("%q: no error", name)
		}
	}
}

func TestMatches(t *testing.T) {
	tests := []struct {
		pattern, subject string
		want             bool
	}{
		{"cv.a.hello.*", "cv.a.hello.w1", true},
		{"cv.a.hello.*", "cv.a.hello", false},
		{"cv.a.hello.*", "cv.a.hello.w1.x", false},
		{"cv.*.r.c1.in", "cv.a.r.c1.in", true},
		{"cv.a.r.c1.in", "cv.a.r.c2.in", false},
		{"cv.a", "cv.ab", false},
	}
	for _, test := range tests {
		if got := matchesPattern(test.pattern, test.subject); got != test.want {
			t.Errorf("matches(%q, %q) = %v", test.pattern, test.subject, got)
		}
	}
}
