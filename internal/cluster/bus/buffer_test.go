package bus

import (
	"testing"

	"convoy/api"
	"convoy/internal/numeric/floats"
)

// A vector that is handed over within the process is lent again once its sender and
// all who received it have released it, and no earlier.
func TestLocalHandsLeasesOver(t *testing.T) {
	defer floats.Keep()()
	l := NewInProcessTransport()
	defer func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	}()
	got := make(chan Message, 2)
	for range 2 {
		if _, err := l.Subscribe("cv.c.j.j.g", func(m Message) { got <- m }); err != nil {
			t.Fatal(err)
		}
	}
	buffer := floats.GetBuffer(5)
	m := Message{Envelope: &api.Envelope{From: "r1", Body: &api.Envelope_Gradient{Gradient: &api.Gradient{}}}, Data: buffer.Floats}
	m.Buffer = buffer
	if err := l.Publish("cv.c.j.j.g", m); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if floats.GetBuffer(5) == buffer {
			t.Fatal("a vector was lent again before all had read it")
		}
		(<-got).Buffer.Release()
	}
	if floats.GetBuffer(5) != buffer {
		t.Error("a vector that all have read was not lent again")
	}
}
