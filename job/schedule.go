package job

import (
	"fmt"
	"math"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/numeric/fmath"
)

// These are the types of schedules.
const (
	ScheduleConstant = "constant"
	ScheduleStep     = "step"
	ScheduleCosine   = "cosine"
	ScheduleLinear   = "linear"
	ScheduleCurve    = "curve"
	SchedulePlateau  = "plateau"
)

const (
	defaultGamma  = 0.1 // as in PyTorch
	maxMilestones = 1024
)

// Schedule says how the learning rate changes during the training, and at which
// point of the training the job starts. Recipe.LearningRate gives the formulas.
type Schedule struct {
	Type         string   `json:"type"`                 // constant, step, cosine, linear, curve or plateau
	Milestones   []int    `json:"milestones,omitempty"` // step: the epochs, counted from 0, at which the rate drops
	Every        int      `json:"every"`                // step: epochs between two drops, instead of milestones
	Gamma        float32  `json:"gamma"`                // step: the factor of each drop
	FinalLR      float32  `json:"final_lr"`             // cosine, linear: the rate at the end
	WarmupEpochs int      `json:"warmup_epochs"`
	WarmupSteps  int      `json:"warmup_steps"`         // training steps, instead of warmup_epochs
	ScaleBatch   int      `json:"scale_batch"`          // the batch size that optimizer.lr is meant for; 0 means the job's
	WarmupFrom   Optional `json:"warmup_from,omitzero"` // the share of the rate at which the warm-up starts
	Start        Start    `json:"start,omitzero"`

	Curve          Curve `json:"curve,omitempty"`            // curve: the shares of the peak rate
	Momentum       Curve `json:"momentum_curve,omitempty"`   // curve: replaces the optimizer's momentum or beta1
	PointsPerEpoch int   `json:"points_per_epoch,omitempty"` // of all curves; 0 means 1

	Plateau Plateau      `json:"plateau,omitzero"`
	Changes []RateChange `json:"changes,omitempty"` // by ascending epoch
}

// LearningRate returns the learning rate of step t, computed in float64 and
// rounded once to float32. An evaluation has the rate of the training step
// before it. With batch size B and lr = optimizer.lr, the initial rate is
//
//	peak = lr                          or, with scale_batch, lr·B/scale_batch
//
// which is the linear scaling rule of Goyal et al., "Accurate, Large Minibatch
// SGD", 2017, section 2.1. Let e be the epoch and n the training step, both
// counted from 0 at the beginning of the training. Let N be the total number of
// training steps and W the number of warm-up steps. After the warm-up the rate
// is
//
//	constant   peak
//	step       peak·gamma^k, k the number of milestones ≤ e, or ⌊e/every⌋
//	cosine     final_lr + (peak − final_lr)·(1 + cos(π·(n−W)/(N−W)))/2
//	linear     final_lr + (peak − final_lr)·(N−n)/(N−W)
//	curve      peak·curve[⌊n·points_per_epoch/steps per epoch⌋]
//
// A plateau schedule has the constant rate here. Its reductions depend on results,
// so they are part of the training state, and package optim applies them.
//
// During the warm-up (section 2.2 of Goyal et al.) the rate is (n+1)/(W+1) of
// that, or f + (1−f)·n/W with f = warmup_from, with the peak for cosine and
// linear. The equivalents in PyTorch are MultiStepLR
// and StepLR, stepped once an epoch, and CosineAnnealingLR with T_max = N−W and
// eta_min = final_lr, stepped once a training step (Loshchilov and Hutter,
// "SGDR", 2017, equation 5). The warm-up is LinearLR with start_factor =
// 1/(W+1) or f, and total_iters = W.
//
// With stages, e, n, N and W are counted within the stage, and the rate is
// multiplied by its lr_factor. With local steps, n, N and W count those, and a
// round has the rate of its last one. Finally, the rate is multiplied by the
// factor, over its divisor, of the last of Schedule.Changes that precedes the step.
func (r Recipe) LearningRate(t int) float32 {
	return r.rate(r.StageAt(t), r.Sequence().batchesIn(r.trainingStep(t)+1)-1)
}

// LocalRate returns the learning rate of local step k of round t.
func (r Recipe) LocalRate(t, k int) float32 {
	return r.rate(r.StageAt(t), r.Sequence().BatchesBefore(t)+k)
}

// rate returns the learning rate of a batch, which is counted as by Sequence.BatchesBefore.
func (r Recipe) rate(stage StageSpan, batch int) float32 {
	first, steps := r.BatchesOf(stage)
	s, n, warm := r.Schedule, batch-first, r.warmup(stage)
	lr := s.peak(r.Optimizer.LR, r.Batch)
	switch {
	case s.Type == ScheduleCurve:
		lr *= s.Curve.at(r.point(n))
	case s.Type == ScheduleStep:
		lr *= fmath.Power(float64(s.Gamma), s.drops(n/r.Sequence().BatchesPerEpoch()))
	case s.Type == ScheduleCosine && n >= warm:
		final := float64(s.FinalLR)
		angle := math.Pi * float64(n-warm) / float64(steps-warm)
		lr = final + float64((lr-final)*float64((1+fmath.Cos(angle))/2))
	case s.Type == ScheduleLinear && n >= warm:
		final := float64(s.FinalLR)
		lr = final + float64((lr-final)*float64(steps-n))/float64(steps-warm)
	}
	switch from := float64(s.WarmupFrom.value); {
	case n < warm && s.WarmupFrom.given:
		lr *= from + float64((1-from)*float64(n))/float64(warm)
	case n < warm:
		lr = float64(lr*float64(n+1)) / float64(warm+1)
	}
	return float32(lr * stage.lrFactor() * r.rateChangeAt(batch).scale())
}

func (r Recipe) trainingSteps() int { return r.Epochs * r.Sequence().TrainingPerEpoch() }

func (r Recipe) batches() int { return r.Epochs * r.Sequence().BatchesPerEpoch() }

// warmup returns the number of batches in a stage's warm-up. At least one follows it.
func (r Recipe) warmup(s StageSpan) int {
	_, batches := r.BatchesOf(s)
	steps := r.Schedule.WarmupSteps + r.Schedule.WarmupEpochs*r.Sequence().BatchesPerEpoch()
	if s.Warmup > 0 {
		steps = int(math.Round(float64(s.Warmup) * float64(batches)))
	}
	return min(steps, batches-1)
}

func (s Schedule) peak(lr float32, batch int) float64 {
	if s.ScaleBatch == 0 {
		return float64(lr)
	}
	return float64(float64(lr)*float64(batch)) / float64(s.ScaleBatch)
}

// ends reports whether the rate moves towards FinalLR.
func (s Schedule) ends() bool { return s.Type == ScheduleCosine || s.Type == ScheduleLinear }

// drops returns the number of drops up to an epoch.
func (s Schedule) drops(epoch int) (k int) {
	if s.Every > 0 {
		return epoch / s.Every
	}
	for _, m := range s.Milestones {
		if m <= epoch {
			k++
		}
	}
	return k
}

// checkSchedule checks a schedule's keys against each other and against the
// job. It returns the key that is wrong. The recipe checks the length of a
// warm-up in steps, because it knows the number of examples.
func checkSchedule(s Schedule, o Optimizer, batch, epochs int) (key string, err error) {
	drops := len(s.Milestones) > 0
	switch step := s.Type == ScheduleStep; {
	case step && drops == (s.Every > 0):
		return "schedule.type", fmt.Errorf("schedule.type step: give either schedule.milestones, such as [30, 60], or schedule.every")
	case !step && drops:
		return "schedule.milestones", fmt.Errorf("schedule.milestones are for type step, not %s: change the type or leave them out", s.Type)
	case !step && s.Every > 0:
		return "schedule.every", fmt.Errorf("schedule.every is for type step, not %s: change the type or leave it out", s.Type)
	case !step && s.Gamma != defaultGamma:
		return "schedule.gamma", fmt.Errorf("schedule.gamma is for type step, not %s: change the type or leave it out", s.Type)
	case !s.ends() && s.FinalLR != 0:
		return "schedule.final_lr", fmt.Errorf("schedule.final_lr is for type cosine or linear, not %s: change the type or leave it out", s.Type)
	case s.WarmupEpochs > 0 && s.WarmupSteps > 0:
		return "schedule.warmup_steps", fmt.Errorf("schedule has warmup_epochs and warmup_steps: leave one of them out")
	case s.WarmupEpochs >= epochs:
		return "schedule.warmup_epochs", fmt.Errorf("schedule.warmup_epochs %d of %d epochs: leave at least one epoch after the warm-up", s.WarmupEpochs, epochs)
	}
	if err := s.Start.check(epochs); err != nil {
		return "schedule.start", err
	}
	if peak := float32(s.peak(o.LR, batch)); peak == 0 || !finite(peak) {
		return "schedule.scale_batch", fmt.Errorf("schedule.scale_batch %d makes a learning rate of %g out of %g for a batch of %d: choose it near the batch", s.ScaleBatch, peak, o.LR, batch)
	}
	return "", nil
}

var schedules = []string{ScheduleConstant, ScheduleStep, ScheduleCosine, ScheduleLinear, ScheduleCurve, SchedulePlateau}

func setMilestones(f *File, n ast.Node) error {
	list, ok := n.(*ast.SequenceNode)
	if !ok {
		return fmt.Errorf("%s: want a list of epochs, such as [30, 60]", describe("schedule.milestones", n))
	}
	if len(list.Values) > maxMilestones {
		return fmt.Errorf("schedule.milestones has %d epochs: at most %d", len(list.Values), maxMilestones)
	}
	f.Schedule.Milestones = make([]int, len(list.Values))
	for i, v := range list.Values {
		epoch, err := wholeNumber(fmt.Sprintf("schedule.milestones[%d]", i), v)
		if err != nil {
			return err
		}
		f.Schedule.Milestones[i] = epoch
	}
	return nil
}

func checkMilestones(f *File) error {
	list := f.Schedule.Milestones
	if list != nil && len(list) == 0 || len(list) > maxMilestones {
		return fmt.Errorf("schedule.milestones has %d epochs: want 1 to %d, or leave it out", len(list), maxMilestones)
	}
	for i, m := range list {
		if m < 1 || m > maxCount || i > 0 && m <= list[i-1] {
			return fmt.Errorf("schedule.milestones %d: want epochs from 1 on, each later than the one before", list)
		}
	}
	return nil
}
