package setfacts

import (
	"convoy/api"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// Messages converts the cautions that travel with a job.
func Messages(cautions notice.List) []*api.Notice {
	return lists.Map(cautions, func(n notice.Notice) *api.Notice {
		return &api.Notice{Name: n.Name, Weight: string(n.Weight), Text: n.Text, Remedy: n.Remedy}
	})
}

// CautionsOf returns the cautions that a job's client has sent. Those of earlier releases have only their
// lines. s may be nil.
func CautionsOf(s *api.JobStatus) notice.List {
	if sent := s.GetCopies().GetCautions(); len(sent) > 0 {
		return lists.Map(sent, func(n *api.Notice) notice.Notice {
			return notice.Notice{Name: n.GetName(), Weight: notice.Weight(n.GetWeight()).AsCaution(), Text: n.GetText(), Remedy: n.GetRemedy()}
		})
	}
	return lists.Map(s.GetDataWarnings(), func(line string) notice.Notice { return notice.Cautionf(reading.Ambiguous, "%s", line) })
}
