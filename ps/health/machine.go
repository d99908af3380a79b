package health

import (
	"fmt"
	"time"

	"convoy/api"
	"convoy/internal/text"
)

const (
	// minBackoff is a machine's first back-off. A single crash causes none,
	// because every machine reboots sometimes.
	minBackoff = 10 * time.Second
	// maxStrikes caps the back-off at 320 seconds, so that a repaired machine
	// returns well within ten minutes.
	maxStrikes = 7
	// A machine's record is cleared once it has computed minGoodSteps steps over
	// at least minGoodTime without a fault. Faults that are rarer than that
	// cost a job little.
	minGoodSteps = 3
	minGoodTime  = time.Minute
	// recordRetention is how long a record is kept after the machine's last
	// fault if no good steps clear it, and how long a vanished process is
	// remembered.
	recordRetention = time.Hour
)

// The states of a machine's health, as in api.WorkerHealth.
const (
	StateHung      = "hung"
	StateBackedOff = "backed_off"
	StateOnTrial   = "on_trial"
)

// The causes of a fault, as in api.WorkerHealth.
const (
	CauseCrash  = "crash"
	CauseFreeze = "freeze"
	CauseHang   = "hang"
)

type fault struct {
	cause string
	at    time.Duration
	// job is the ID of the job that the worker had, or "".
	job string
}

// machine is the health record that successive processes of one worker share.
// Its zero value is a healthy machine.
type machine struct {
	// strikes are the faults that have lengthened the back-off, oldest first.
	strikes     []fault
	latestFault fault
	faultCount  int
	// idleCrashAt is when the machine last crashed without a job, after an
	// earlier fault. No job can have caused that. It is 0 if there was no such
	// crash.
	idleCrashAt time.Duration
	// goodSteps counts the steps that the machine has computed since its latest
	// fault, and goodTime is how long it has held a job's training state since then.
	goodSteps int
	goodTime  time.Duration
	// freezes are the machine's most recent pauses, oldest first.
	freezes []freeze
	// deaths are the machine's most recent crashes that a job may have caused.
	deaths []Death
}

// backoff returns how long the machine gets no job after its latest fault.
func (m *machine) backoff() time.Duration {
	level := len(m.strikes)
	if level > 0 && m.strikes[0].cause != CauseCrash {
		// Unlike one crash, a hang or a series of freezes is no routine event.
		level = min(level+1, maxStrikes)
	}
	if level < 2 {
		return 0
	}
	return minBackoff << (level - 2)
}

func (m *machine) nextTrialAt() time.Duration { return m.latestFault.at + m.backoff() }

// addFault records a fault, and reports whether it is a strike.
func (m *machine) addFault(f fault) (isStrike bool) {
	isStrike = m.backoff() == 0 || f.at >= m.nextTrialAt()
	if isStrike && len(m.strikes) < maxStrikes {
		m.strikes = append(m.strikes, f)
	}
	m.latestFault, m.goodSteps, m.goodTime = f, 0, 0
	m.faultCount++
	return isStrike
}

// addGoodWork counts a time in which the machine has worked without a fault, and
// clears its faults once it has proved reliable.
func (m *machine) addGoodWork(d time.Duration, hasComputedStep bool) {
	m.goodTime += d
	if !hasComputedStep {
		return
	}
	m.goodSteps++
	if len(m.strikes) > 0 && m.goodSteps >= minGoodSteps && m.goodTime >= minGoodTime {
		m.clearFaults()
	}
}

func (m *machine) clearFaults() { *m = machine{freezes: m.freezes} }

// status describes the machine's faults to users. It returns nil if the machine
// has not earned a back-off.
func (m *machine) status(now time.Duration) *api.WorkerHealth {
	if m.backoff() == 0 {
		return nil
	}
	happened := map[string]string{CauseCrash: "crashed", CauseFreeze: "froze repeatedly", CauseHang: "hung"}[m.latestFault.cause]
	s := &api.WorkerHealth{State: StateOnTrial, Cause: m.latestFault.cause}
	s.Reason = fmt.Sprintf("%s %v ago (%s so far)", happened, (now - m.latestFault.at).Round(time.Second), text.NumberOf(m.faultCount, "fault"))
	if wait := m.nextTrialAt() - now; wait > 0 {
		s.State, s.RetrySeconds = StateBackedOff, wait.Seconds()
	}
	return s
}
