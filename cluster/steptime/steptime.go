// Package steptime has the arithmetic that all estimates of a step's time share: the work of a
// stage, how equal workers divide a step, and how long a link carries it. It builds no network,
// because the parameter server imports it.
//
// The estimates differ in what they know:
//
//   - resolve.Estimate knows only the recipe. It assumes fixed machines, because plan_for chooses a
//     job's bits by it.
//   - Package pace measures the speed of a running job, and scales it by the work that is left.
//   - Package bottleneck divides a measured step among its causes. Package advice scales those
//     parts for other settings.
//   - Package division compares teams of workers by their measured speeds and links.
//   - `coordinator bench` knows a cluster's layout, and counts the bytes on each link.
//
// A change of these results can change what plan_for chooses.
package steptime

import (
	"fmt"

	"convoy/job"
)

// Units returns the number of parts of a step that cannot be divided. It is the most workers that
// can share the step.
func Units(r job.Recipe) int { return r.MicroBatches / r.Unit() }

// LargestShare returns the most units that one of some equally fast workers computes.
func LargestShare(units, workers int) int { return (units + workers - 1) / workers }

// Batches returns the mean number of batches in a training step. It is 1 without local steps.
func Batches(r job.Recipe) float64 {
	s := r.Sequence()
	return float64(s.BatchesPerEpoch()) / float64(s.TrainingPerEpoch())
}

// FloatBytes returns the size of a gradient's element on the wire.
func FloatBytes(bfloat16 bool) int {
	if bfloat16 {
		return 2
	}
	return 4
}

// LinkSeconds returns the time in which a link carries some bytes. bandwidth is in bits per second.
func LinkSeconds(bytes, bandwidth float64) float64 { return 8 * bytes / bandwidth }

// Bandwidth returns the bits per second of a link that carries some bytes in that time.
func Bandwidth(bytes, seconds float64) float64 { return 8 * bytes / seconds }

// Rate describes a bandwidth in bits per second for people.
func Rate(bandwidth float64) string {
	if bandwidth < 100e6 {
		return fmt.Sprintf("%.3g Mbit/s", bandwidth/1e6)
	}
	return fmt.Sprintf("%.0f Mbit/s", bandwidth/1e6)
}
