package job

// BuiltinDataSet names the data set that needs no files.
const BuiltinDataSet = "digits"
