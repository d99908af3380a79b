package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"
)

// A resident is a running torch/bench_resident.py, torch/gpu_step.py or torch/int8.py. It imports and compiles once, and
// sleeps between requests. If it did not, it would count as another process while Convoy is measured.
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
	a, others, err := r.ask(map[string]any{"setting": s, "seconds": seconds})
	if err != nil {
		return 0, 0, fmt.Errorf("PyTorch's step, %s: %w", s.name, err)
	}
	return a.ImagesPerSec, others, nil
}

// An answer is a resident's measurement. Only int8.py names its runtime and setting.
type answer struct {
	rate
	CPUSeconds float64 `json:"cpu_seconds"`
	Runtime    string  `json:"runtime"`
	Setting    string  `json:"setting"`
}

// ask returns the answer to a request, and how many cores other processes used meanwhile.
func (r *resident) ask(request map[string]any) (a answer, others float64, err error) {
	watch := startWatch()
	if err = json.NewEncoder(r.requests).Encode(request); err == nil {
		err = r.answers.Decode(&a)
	}
	return a, watch(time.Duration(a.CPUSeconds * float64(time.Second))), err
}

// close ends the program and waits for it.
func (r *resident) close() error {
	if err := errors.Join(r.requests.Close(), r.process.Wait()); err != nil {
		return fmt.Errorf("%s: %w", r.process, err)
	}
	return nil
}
