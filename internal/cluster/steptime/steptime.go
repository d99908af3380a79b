// Package steptime has the formulas that all estimates of a step's time share: the work of a training stage
// (work.go), how equally fast workers divide a step, and how long a link needs for a transfer (steptime.go).
// It builds no neural network, because the parameter server imports it.
//
// The estimates differ in what they know:
//
//   - Package resolve knows only the recipe. It assumes fixed hardware, because the job key plan_for uses
//     its estimate to choose settings that change the trained model.
//   - Package ledger measures the throughput of a running job, and applies it to the remaining work.
//   - Package bottleneck splits a measured step into computing, communicating and waiting. Package advice
//     scales these times to other settings.
//   - Package division compares sets of workers by their measured speeds and bandwidths.
//   - `coordinator bench` knows a cluster's topology, and counts the bytes on each link.
//
// Changing a formula here can change the settings that plan_for chooses. The tests are in the parent folder:
//
//	go test ./internal/cluster -run 'StepTime|TestLargestShare|LastRound'
package steptime

import (
	"fmt"

	"convoy/gradient"
	"convoy/job"
)

// WorkUnitsPerStep returns the number of indivisible groups of micro-batches in a step. Each worker computes whole
// groups, so this is also the maximum number of workers that can share a step.
func WorkUnitsPerStep(r job.Recipe) int { return r.MicroBatches / r.Unit() }

// MaxUnitsPerWorker returns how many units of work the busiest worker gets if the units are divided evenly.
func MaxUnitsPerWorker(microBatchGroups, workers int) int {
	return (microBatchGroups + workers - 1) / workers
}

// MeanBatchesPerStep returns the mean number of batches in a training step. It is 1 unless the job uses local SGD.
func MeanBatchesPerStep(r job.Recipe) float64 {
	s := r.Sequence()
	return float64(s.BatchesPerEpoch()) / float64(s.TrainingPerEpoch())
}

// FloatsPerLink returns the gradient elements that a worker's link carries in one training step. The link carries
// dense gradients and sketches twice, as a partial gradient and as the sum, and factors once. layout has the
// network's tensors, frozen as in that step.
func FloatsPerLink(r job.Recipe, layout []gradient.Tensor) int {
	form := r.Form(layout)
	return form.Sums + form.Len(r.Batch)
}

// WireBytesPerFloat returns the size of a gradient's element on the wire.
func WireBytesPerFloat(bfloat16 bool) int {
	if bfloat16 {
		return 2
	}
	return 4
}

// TransferSeconds returns how long a network link with the given bandwidth needs to
// transfer the given bytes.
func TransferSeconds(bytes, bitsPerSecond float64) float64 { return 8 * bytes / bitsPerSecond }

// BitsPerSecond returns the bandwidth, in bits per second, that transfers the given bytes in the given seconds.
func BitsPerSecond(bytes, seconds float64) float64 { return 8 * bytes / seconds }

// FormatBandwidth formats a bandwidth as text such as "940 Mbit/s".
func FormatBandwidth(bitsPerSecond float64) string {
	if bitsPerSecond < 100e6 {
		return fmt.Sprintf("%.3g Mbit/s", bitsPerSecond/1e6)
	}
	return fmt.Sprintf("%.0f Mbit/s", bitsPerSecond/1e6)
}
