package opencl

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"
)

// LLVM's handler, which PoCL installs, would swallow this signal.
func TestSignalsStillReachTheProgram(t *testing.T) {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGUSR1)
	defer signal.Stop(received)
	assertAdds(t, openForTest(t, ""))
	if err := syscall.Kill(os.Getpid(), syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	select {
	case <-received:
	case <-time.After(time.Minute):
		t.Error("the signal has not arrived")
	}
}
