#!/usr/bin/perl
# serve.pl PORT COMMAND...: becomes COMMAND, while a child answers each HTTP request with the result of health.sh.
#
# An exec probe would enter the container through runc, which costs more CPU than the check itself.
# Perl, because every Debian image has it, and a shell cannot listen. Environment: FILES, and what health.sh needs.
use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;

my ($port, @command) = @ARGV;
my $listener = IO::Socket::INET->new(LocalPort => $port, Listen => 1, ReuseAddr => 1) or die "port $port: $@\n";
if (fork // die "fork: $!\n") {
    exec { $command[0] } @command or die "$command[0]: $!\n";
}

$SIG{PIPE} = sub { };    # a kubelet that has given up must not end this process
while (1) {
    my $client = $listener->accept or next;
    next unless IO::Select->new($client)->can_read(1) and sysread $client, my $request, 4096;
    my $status = system("timeout", "9", "$ENV{FILES}/health.sh") == 0 ? "200 OK" : "503 Service Unavailable";
    syswrite $client, "HTTP/1.0 $status\r\nContent-Length: 0\r\n\r\n";
}
