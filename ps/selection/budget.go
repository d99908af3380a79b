package selection

import "time"

// A MeasurementBudget is a token bucket that limits the fraction of a job's time that
// measurements, such as trials and bandwidth probes, may cost. A full bucket
// holds that fraction of measurementBudgetRefillTime, and one expense may overdraw the
// bucket. The zero value is a full bucket.
type MeasurementBudget struct {
	// fullyRefilledAt is the time at which the token bucket will be full again, because
	// all costs spent so far will have been repaid.
	fullyRefilledAt time.Duration
}

// measurementBudgetRefillTime is the time that an empty measurement budget needs to refill
// completely. It sets the capacity of the token bucket, and so how many
// measurements can run in a row.
const measurementBudgetRefillTime = 2 * time.Minute

// Spend takes the time cost out of the token bucket. The bucket refills at the
// rate fraction, so the cost is repaid after cost/fraction.
func (b *MeasurementBudget) Spend(now, cost time.Duration, fraction float64) {
	b.fullyRefilledAt = max(b.fullyRefilledAt, now) + time.Duration(float64(cost)/fraction)
}

// AvailableAt returns the time from which the token bucket is not overdrawn, so
// that another measurement may start.
func (b *MeasurementBudget) AvailableAt() time.Duration {
	return b.fullyRefilledAt - measurementBudgetRefillTime
}

// MakeAvailableBy forgives as much of the token bucket's debt as is needed for
// another measurement to start at the time at.
func (b *MeasurementBudget) MakeAvailableBy(at time.Duration) {
	b.fullyRefilledAt = min(b.fullyRefilledAt, at+measurementBudgetRefillTime)
}
