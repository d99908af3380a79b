package disk

import "golang.org/x/sys/windows"

func measure(dir string) (Space, error) {
	var free, total uint64
	name, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &total, nil)
	}
	return Space{Free: int64(free), Total: int64(total)}, err
}
