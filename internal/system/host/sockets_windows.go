package host

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

var getExtendedTCPTable = windows.NewLazySystemDLL("iphlpapi.dll").NewProc("GetExtendedTcpTable")

// tcpRowLayouts describes MIB_TCPROW_OWNER_PID and MIB_TCP6ROW_OWNER_PID, in bytes.
var tcpRowLayouts = []struct{ family, size, ip, ipSize, port, process int }{
	{family: windows.AF_INET, size: 24, ip: 4, ipSize: 4, port: 8, process: 20},
	{family: windows.AF_INET6, size: 56, ip: 0, ipSize: 16, port: 20, process: 52},
}

// sockets returns the TCP sockets with a local port.
func sockets(port uint16) (found []Socket) {
	for _, layout := range tcpRowLayouts {
		for row := range slices.Chunk(tcpRows(layout.family, layout.size), layout.size) {
			process := binary.NativeEndian.Uint32(row[layout.process:])
			if process != 0 && binary.BigEndian.Uint16(row[layout.port:]) == port {
				ip, _ := netip.AddrFromSlice(row[layout.ip:][:layout.ipSize]) // the length is valid
				found = append(found, Socket{local: netip.AddrPortFrom(ip, port), own: isOwnProcess(process)})
			}
		}
	}
	return found
}

// tcpRows returns the rows of the system's table for an address family, or nil after an error.
func tcpRows(family, rowSize int) []byte {
	const ownerPIDAll, countSize = 5, 4 // TCP_TABLE_OWNER_PID_ALL, and the table's first field
	for size := uint32(64 << 10); ; {
		table := make([]byte, size)
		code, _, _ := getExtendedTCPTable.Call(uintptr(unsafe.Pointer(&table[0])), uintptr(unsafe.Pointer(&size)), 0, uintptr(family), ownerPIDAll, 0)
		if code == 0 {
			return table[countSize:][:int(binary.NativeEndian.Uint32(table))*rowSize]
		} else if windows.Errno(code) != windows.ERROR_INSUFFICIENT_BUFFER {
			return nil
		}
	}
}

// isOwnProcess reports whether a process runs as this user.
func isOwnProcess(id uint32) bool {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, id)
	if err != nil {
		return false
	}
	defer func() { _ = windows.CloseHandle(process) }()
	var token windows.Token
	if windows.OpenProcessToken(process, windows.TOKEN_QUERY, &token) != nil {
		return false
	}
	defer func() { _ = token.Close() }()
	theirs, err := token.GetTokenUser()
	ours, failed := windows.GetCurrentProcessToken().GetTokenUser()
	return err == nil && failed == nil && theirs.User.Sid.Equals(ours.User.Sid)
}
