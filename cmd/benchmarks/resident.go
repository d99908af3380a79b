package benchmarks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"
)

// A resident is a running torch/bench_resident.py. It imports PyTorch and compiles once, and sleeps
// between requests. If it did not, it would count as another process while Convoy is measured.
type resident struct {
	process  *exec.Cmd
	requests io.WriteCloser
	answers  *json.Decoder
}

func startResident(ctx context.Context, args ...string) (*resident, error) {
	c := pinned(ctx, args...)
	requests, err := c.StdinPipe()
	if err != nil {
		return nil, err
	}
	answers, err := c.StdoutPipe()
	if err != nil {
		return nil, errors.Join(err, requests.Close())
	}
	return &resident{c, requests, json.NewDecoder(answers)}, c.Start()
}

// step measures a setting for some seconds, and returns its images/s and how many cores other
// processes used meanwhile. With 0 seconds it only compiles and warms up.
func (r *resident) step(s torchSetting, seconds float64) (speed, others float64, err error) {
	var answer struct {
		rate
		CPUSeconds float64 `json:"cpu_seconds"`
	}
	watch := startWatch()
	if err = json.NewEncoder(r.requests).Encode(map[string]any{"setting": s, "seconds": seconds}); err == nil {
		err = r.answers.Decode(&answer)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("PyTorch's step, %s: %w", s.name, err)
	}
	return answer.ImagesPerSec, watch(time.Duration(answer.CPUSeconds * float64(time.Second))), nil
}

// close ends the program and waits for it.
func (r *resident) close() error {
	if err := errors.Join(r.requests.Close(), r.process.Wait()); err != nil {
		return fmt.Errorf("%s: %w", r.process, err)
	}
	return nil
}
