package stream

import (
	"sync"
	"time"

	"convoy/api"
)

// A DataLoadMeter measures a worker's data loading for one job: the downloaded bytes,
// the time spent waiting for examples, and the reason for the current failure.
// It is safe for concurrent use.
type DataLoadMeter struct {
	// DownloadedBytesMetric is the Prometheus counter to which the downloaded dataset
	// bytes are added too.
	DownloadedBytesMetric interface{ Add(float64) }

	mu                    sync.Mutex
	downloadedBytes       int64
	expectedDownloadBytes int64
	failureReason         string
	// failureReasonAt is when the current reason for failing to fetch examples
	// was last recorded.
	failureReasonAt    time.Time
	waitingReaderCount int
	// waitStartedAt is when the current period began in which at least one
	// reader waits for data.
	waitStartedAt time.Time
	totalWait     time.Duration
}

// AddDownloadedBytes adds to the number of bytes that the worker has downloaded
// for the job.
func (m *DataLoadMeter) AddDownloadedBytes(bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.downloadedBytes += int64(bytes)
	m.DownloadedBytesMetric.Add(float64(bytes))
}

// SetExpectedBytes records the total size of a download that precedes the job's
// first step, so that its progress can be shown. Call it with 0 when the
// download has ended.
func (m *DataLoadMeter) SetExpectedBytes(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.expectedDownloadBytes = bytes
}

// failureReasonHoldTime is how long the reported reason for failed fetches is
// kept before a different reason may replace it. Several fetches may fail in
// turn, each for another file, and the report would otherwise keep changing.
const failureReasonHoldTime = 3 * time.Second

// recordExampleFetch records why an attempt to fetch examples has failed, or ""
// for a success. It reports whether the recorded reason has changed.
func (m *DataLoadMeter) recordExampleFetch(failureReason string) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	replacesOtherReason := failureReason != "" && m.failureReason != "" && failureReason != m.failureReason
	if replacesOtherReason && time.Since(m.failureReasonAt) < failureReasonHoldTime {
		return false
	}
	changed, m.failureReason, m.failureReasonAt = failureReason != m.failureReason, failureReason, time.Now()
	return changed
}

// RecordShardFetch records the result of an attempt to download a shard. The
// time from a failure to the next success counts as time spent waiting for
// data.
func (m *DataLoadMeter) RecordShardFetch(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch was := m.failureReason != ""; {
	case err != nil && !was:
		m.addWaiter()
	case err == nil && was:
		m.removeWaiter()
	}
	m.failureReason = ""
	if err != nil {
		m.failureReason = err.Error()
	}
}

// startDataWaitTimer counts the time until done is called as time spent waiting for
// data. Overlapping waits of several readers count only once.
func (m *DataLoadMeter) startDataWaitTimer() (done func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.addWaiter()
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.removeWaiter()
	}
}

func (m *DataLoadMeter) addWaiter() {
	m.waitingReaderCount++
	if m.waitingReaderCount == 1 {
		m.waitStartedAt = time.Now()
	}
}

func (m *DataLoadMeter) removeWaiter() {
	m.waitingReaderCount--
	if m.waitingReaderCount == 0 {
		m.totalWait += time.Since(m.waitStartedAt)
	}
}

// LoadingStats returns the job's data-loading statistics for the worker's
// heartbeat. It returns nil if nothing has been downloaded or waited for, or if
// m is nil.
func (m *DataLoadMeter) LoadingStats() *api.Loading {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var waiting time.Duration
	if m.waitingReaderCount > 0 {
		waiting = time.Since(m.waitStartedAt)
	}
	if m.downloadedBytes+m.expectedDownloadBytes == 0 && m.totalWait+waiting == 0 {
		return nil
	}
	return &api.Loading{Bytes: uint64(m.downloadedBytes), OfBytes: uint64(m.expectedDownloadBytes), WaitedNanos: uint64(m.totalWait + waiting), WaitingNanos: uint64(waiting), Trouble: m.failureReason}
}

// TotalWait returns the total time for which the worker has waited for the
// job's examples.
func (m *DataLoadMeter) TotalWait() time.Duration {
	return time.Duration(m.LoadingStats().GetWaitedNanos())
}
