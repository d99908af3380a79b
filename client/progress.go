package client

// Progress says how far an upload or a download has come.
//
// A transfer is reported after each part, and with Done equal to Total when it
// has succeeded. Done falls back to 0 if a broken download starts again. An upload counts only
// what the cluster lacks, and is not reported if that is nothing.
type Progress struct {
	What        string // for display, such as "uploading data set mnist"
	Done, Total int64  // bytes; Total is 0 while it is unknown, as for a backup
}

// meter reports one transfer to a callback, which may be nil.
type meter struct {
	Progress
	report func(Progress)
}

func newMeter(report func(Progress), what string, total int64) *meter {
	m := &meter{Progress{What: what, Total: total}, report}
	m.add(0)
	return m
}

func (m *meter) add(bytes int) {
	m.Done += int64(bytes)
	if m.report != nil {
		m.report(m.Progress)
	}
}

// finish reports the end of a transfer whose size was unknown.
func (m *meter) finish() {
	if m.Total != m.Done {
		m.Total = m.Done
		m.add(0)
	}
}
