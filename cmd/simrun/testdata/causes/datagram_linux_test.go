package causes

import (
	"net"
	"syscall"
	"testing"
)

func TestRawDatagrams(t *testing.T) {
	socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	raw, _ := socket.SyscallConn()
	self := &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: socket.LocalAddr().(*net.UDPAddr).Port}
	go raw.Write(func(fd uintptr) bool { return syscall.Sendmsg(int(fd), []byte("ping"), nil, self, 0) == nil })
	buffer, length, from := make([]byte, 8), 0, syscall.Sockaddr(nil)
	raw.Read(func(fd uintptr) bool {
		length, _, _, from, err = syscall.Recvmsg(int(fd), buffer, nil, 0)
		return err != syscall.EAGAIN
	})
	if err != nil || string(buffer[:length]) != "ping" || from.(*syscall.SockaddrInet4).Port != self.Port {
		t.Error(err, buffer, from)
	}
}
