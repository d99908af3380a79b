package api

// DoneUnixNanos returns when a step's gradient was sent or, if that is not known, when the step
// was recorded.
func (r *LedgerRow) DoneUnixNanos() int64 { return r.GetUnixNanos() - 1000*int64(r.GetPublishedUs()) }
