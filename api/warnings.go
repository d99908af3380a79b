package api

// MaxDataWarningBytes bounds the data warnings of a job in total, so that its log entry stays small.
const MaxDataWarningBytes = 8 << 10
