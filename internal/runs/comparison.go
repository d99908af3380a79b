package runs

import (
	"fmt"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// ComparisonJSON compares a student with its teacher, on the same test examples and the same machine.
type ComparisonJSON struct {
	TestExamples int `json:"test_examples"` // fewer than the job's if the teacher would take too long for all
	// Taught counts those of the job's test examples that have trained the teacher. Only jobs of releases 1 to 8 have any.
	Taught  int             `json:"teacher_trained_examples"`
	Threads int             `json:"threads"`
	Teacher PerformanceJSON `json:"teacher"`
	Student PerformanceJSON `json:"student"`
}

// PerformanceJSON has the figures of one of the two networks.
type PerformanceJSON struct {
	Model        string          `json:"model"`
	TestAccuracy *float64        `json:"test_accuracy"` // 0 to 1; null without test examples
	TestMetrics  scoring.Metrics `json:"test_metrics,omitempty"`
	// CrossValidated is the pooled accuracy of the teacher's folds, if the job has no test examples that the teacher has not seen.
	CrossValidated *float64 `json:"cross_validated_accuracy,omitempty"`
	Latency        float64  `json:"latency_seconds"` // of the network, for an image that is prepared
}

// SetScores stores the figures of an evaluation, which may be nil.
func (j *PerformanceJSON) SetScores(s *api.Scores) {
	_, j.TestAccuracy, _ = fieldsOf(s, false)
	j.TestMetrics = scoring.MetricsOf(s)
}

func (j PerformanceJSON) String() string {
	figure := ""
	if j.TestAccuracy != nil {
		s := scoresOf(new(0.0), j.TestAccuracy, nil, scoring.MeasuredOf(j.TestMetrics, nil, nil))
		figure = fmt.Sprintf("test %s %s, ", apitext.Words(s.Leading()), apitext.Metric(s, s.Leading()))
	} else if j.CrossValidated != nil {
		figure = fmt.Sprintf("cross-validated %s %s, ", apitext.AccuracyWords(j.TestMetrics.Kind()), text.Percent(*j.CrossValidated))
	}
	return fmt.Sprintf("%s: %s%s ms an image", printable.Text(j.Model), figure, text.Significant(1000*j.Latency))
}

// Rows returns names and values for people. testExamples are those of the job. j may be nil.
func (j *ComparisonJSON) Rows(testExamples int) [][]string {
	if j == nil {
		return nil
	}
	gain := j.Teacher.Latency / j.Student.Latency
	rows := [][]string{
		{"teacher", j.Teacher.String()},
		{"student", j.Student.String()},
		{"speed-up", fmt.Sprintf("%s times as fast, with %s here", text.Significant(gain), text.NumberOf(j.Threads, "thread"))},
	}
	if j.TestExamples < testExamples {
		rows = append(rows, []string{"compared on", fmt.Sprintf("%d of the %d test images", j.TestExamples, testExamples)})
	}
	if j.Taught > 0 {
		remark := fmt.Sprintf("the teacher trained on %d of the %d test images", j.Taught, testExamples)
		if pooled := j.Teacher.CrossValidated; pooled != nil {
			remark += "; its cross-validated " + apitext.AccuracyWords(j.Teacher.TestMetrics.Kind()) + " is " + text.Percent(*pooled)
		}
		rows = append(rows, []string{"optimistic", remark})
	}
	return rows
}

// KeptOut says how many unlabelled examples of a set a teacher found unfamiliar, or "" if none.
func KeptOut(unfamiliar uint32, d DataJSON) string {
	return text.If(unfamiliar > 0, fmt.Sprintf("%d of %d unlabelled images, which the teacher finds unfamiliar", unfamiliar, d.UnlabelledExamples))
}
