package protocol

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // simulations have a small heap with much garbage
	m.Run()
}
