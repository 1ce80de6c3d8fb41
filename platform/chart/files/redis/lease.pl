#!/usr/bin/perl
# lease.pl SELF SET OWN: lets a master write without a replica, and keeps a server that missed those writes from
# replacing it. SELF is this server's announced address. Environment: as start.sh.
#
# The lease is a connection that Redis counts as a replica for min-replicas-to-write. It is renewed only while a majority
# of the Sentinels confirms this master, so Redis itself ends it if this program hangs. It acknowledges offset 0, so WAIT
# never counts it, and it announces an invalid port, so the Sentinels ignore it.
#
# Before the first such write, that majority records that the master is alone. A Sentinel stores only its settings, so
# the record is `parallel-syncs OWN`, a number that stands for this server. The master clears it when a replica has
# caught up. A replica refuses its promotion unless a majority has no other server's record. An ACL does that, because
# the Sentinels would see a new priority seconds later.
#
# An old master that was cut off or frozen cannot refuse: the Sentinels take its role as a finished promotion. So it gets
# no lease and steps down, while the record's owner refuses to follow it and asks for another failover.
use strict;
use warnings;
use IO::Socket::UNIX;
use IPC::Open3;
use List::Util qw(any max);

use constant {
    TOGETHER => 1, UNNAMED => 2,    # parallel-syncs without a record, and with one of version 0.2.0, which has no owner
    CALM_S => 0.3, URGENT_S => 0.05,    # the time between two looks, while nothing or something is about to change
    OBJECTION_S => 0.15,    # the time for a Sentinel to report a failover, after the replica has gone
    CONFIRMED_S => 1,       # the age up to which an answer renews the lease
    LEASE_S => 1.5,         # the time without a renewal after which it is given up; a failover takes over 2 s
    SILENT_S => 3,          # the time after which a Sentinel's last answer says nothing
    PAUSE_S => 10,          # the time for which hand-over.sh pauses writes
};

my ($self, $number, $own) = @ARGV;
my $set = "set-$number";
my @sentinels = map { { address => s/.*=//r, retry_at => 0 } } split ' ', $ENV{SENTINELS};
my $majority = int(@sentinels / 2) + 1;
my ($server, $lease, $renewed_at, $alone_since, $missed_up_to, $saw_record, $refuses, $last_said);
open my $uptime, '<', '/proc/uptime' or die "/proc/uptime: $!\n";
my ($started_at, $sent_away_at, $reclaimed_at) = (now(), 0, 0);

sub now {
    sysseek $uptime, 0, 0;
    sysread $uptime, my $text, 64 or die "/proc/uptime: $!\n";
    return substr $text, 0, index $text, ' ';
}

sub report {
    my ($news) = @_;
    print "lease.pl: $ENV{INSTANCE} $news\n" if $news ne ($last_said // '');
    $last_said = $news;
}

sub is_readable {
    my ($handle, $seconds) = @_;
    vec(my $handles = '', fileno $handle, 1) = 1;
    return select($handles, undef, undef, $seconds) > 0;
}

sub encoded { return join '', '*' . @_ . "\r\n", map { '$' . length() . "\r\n$_\r\n" } @_ }

# Returns the server's answer to a command, which must be a status, a number, a text or a list of words or statuses.
sub command {
    my ($socket, @words) = @_;
    syswrite $socket, encoded(@words);
    my $answer = '';
    while (is_readable($socket, 1) and sysread $socket, $answer, 65536, length $answer) {
        die "is refused $words[0]: $1\n" if $answer =~ /^-(.*)\r\n/;
        return $answer if $answer =~ /^[+:].*\r\n/ or $answer =~ /^\$(\d+)\r\n/ && length $answer >= $+[0] + $1 + 2;
        return $answer if $answer =~ /^\*(\d+)\r\n/ and $answer =~ tr/\n// > 2 * $1;
        return $answer if $answer =~ /^\*(\d+)\r\n\+/ and $answer =~ tr/\n// > $1;
    }
    die "\n";    # it is starting or frozen, or a Sentinel has closed its connections
}

sub password {
    open my $file, '<', "$ENV{SECRETS}/redis-password" or die "cannot read the password: $!\n";
    return <$file> =~ s/\n\z//r;
}

sub connected {
    my $socket = IO::Socket::UNIX->new(Peer => 'redis.sock', Timeout => 1) or die "\n";
    command($socket, 'AUTH', password());
    return $socket;
}

# Each Sentinel has a redis-cli of its own, which speaks TLS, and may hang in a DNS query without delaying the others.
sub ask {
    my ($sentinel, @commands) = @_;
    hang_up($sentinel) if $sentinel->{asked_at} and now() - $sentinel->{asked_at} > SILENT_S;
    return if $sentinel->{asked_at} or now() < $sentinel->{retry_at};
    my @client = ('redis-cli', '--csv', '-h', $sentinel->{address}, '-p', 26379);
    my @login = $ENV{SENTINEL_AUTH} && !$sentinel->{pid} ? sprintf qq(AUTH "%s"\n), password() : ();
    $sentinel->{pid} //= open3($sentinel->{input}, $sentinel->{output}, undef, @client);
    @$sentinel{qw(asked_at heard)} = (now(), '');
    syswrite $sentinel->{input}, join '', @login, map {"SENTINEL $_\n"} @commands, "MASTER $set";
}

sub hang_up {
    my ($sentinel) = @_;
    kill KILL => $sentinel->{pid};
    waitpid $sentinel->{pid}, 0;
    delete @$sentinel{qw(pid input output asked_at)};
}

sub hear {
    my ($sentinel) = @_;
    my $is_open = sysread $sentinel->{output}, $sentinel->{heard}, 65536, length $sentinel->{heard};
    $sentinel->{heard} =~ s/^(?:"OK"\n)+//;
    return if $is_open and $sentinel->{heard} !~ /\n/;
    if ($is_open and $sentinel->{heard} =~ /^"name",/) {
        $sentinel->{view} = { $sentinel->{heard} =~ /"([^"]*)"/g, at => delete $sentinel->{asked_at} };
    } else {
        hang_up($sentinel);
        $sentinel->{retry_at} = now() + 1;
    }
}

# Pauses, then collects the Sentinels' answers all at once. Meanwhile it discards what the master sends to the lease.
sub listen_for {
    my ($left) = @_;
    my $end = now() + $left;
    while ($lease and ($left = $end - now()) > 0) {
        next if !is_readable($lease, $left) or sysread $lease, my $discarded, 1 << 20;
        give_up_lease('Redis has closed it');
        $left = URGENT_S;
    }
    select undef, undef, undef, $left if $left > 0;
    hear($_) for grep { $_->{asked_at} and is_readable($_->{output}, 0) } @sentinels;
}

# Returns the Sentinels' answers to the questions since a moment.
sub views_since {
    my ($moment) = @_;
    return grep { $_ and $_->{at} >= $moment } map { $_->{view} } @sentinels;
}

sub says_alone { return $_[0]{'parallel-syncs'} != TOGETHER }
sub is_own     { return $_[0]{'parallel-syncs'} == $own }
sub is_foreign { return $_[0]{'parallel-syncs'} > UNNAMED && !is_own($_[0]) }

# Returns whether a majority of the Sentinels has a view that meets the condition.
sub most :prototype(&@) {
    my ($condition, @views) = @_;
    return (grep { $condition->() } @views) >= $majority;
}

# Returns the views that confirm this master; none if they are no majority, or a Sentinel is replacing it or has done so.
sub confirming {
    my @mine = grep { $_->{ip} eq $self } @_;
    my $epoch = max(0, map { $_->{'config-epoch'} } @mine);
    return if (any { $_->{flags} =~ /failover_in_progress/ } @mine) or any { $_->{'config-epoch'} > $epoch } @_;
    my @up = grep { $_->{flags} !~ /s_down/ } @mine;
    return @up >= $majority ? @up : ();
}

sub record {
    my ($value, @views) = @_;
    for my $sentinel (grep { $_->{view} and $_->{view}{'parallel-syncs'} != $value } @sentinels) {
        ask($sentinel, "SET $set parallel-syncs $value") if any { $_ == $sentinel->{view} } @views;
    }
}

sub keep_role {
    my ($wanted) = @_;
    return if defined $refuses and $refuses == $wanted;
    command($server, qw(ACL SETUSER default), map { ($wanted ? '-' : '+') . $_ } qw(slaveof replicaof));
    $refuses = $wanted;
}

# start.sh falls back on the saved role if no Sentinel answers.
sub save_role { return command($server, qw(CONFIG REWRITE)) }

sub renew {
    my ($info) = @_;
    unless ($lease) {
        my $socket = connected();
        command($socket, qw(REPLCONF ip-address lease listening-port -1));
        syswrite $socket, encoded('PSYNC', $info->{master_replid}, $info->{master_repl_offset} + 1);
        $lease = $socket;
    }
    syswrite $lease, encoded(qw(REPLCONF ACK 0));
    $renewed_at = now();
    report('writes alone: the Sentinels confirm it, and no replica may replace it');
}

sub give_up_lease {
    report("loses its lease: $_[0]");
    undef $lease;
}

# A client library asks the Sentinels again only when its connection ends, not when its write is refused.
sub send_writers_away {
    return if now() - $sent_away_at < 0.5;
    $sent_away_at = now();
    my %writes = map { $_ => 1 } qw(eval evalsha fcall exec), split ' ', command($server, qw(ACL CAT write));
    for (split /\n/, command($server, qw(CLIENT LIST TYPE normal))) {
        my %client = /(\S+?)=(\S*)/g;
        next if !$writes{ $client{cmd} // '' } or $client{name} =~ /^sentinel-/;
        command($server, qw(CLIENT KILL ID), $client{id});
    }
}

# A replica of itself keeps its data and gives it to no other server. `follow` then finds its master.
sub step_down {
    keep_role(0);
    command($server, 'REPLICAOF', $self, 6379);
    keep_role(1);
    command($server, qw(CLIENT KILL TYPE normal));
    report('steps down: another master has written alone');
}

# Without this, the Sentinels would wait over 20 s before they replace a master that has stepped down.
sub reclaim {
    my (@views) = @_;
    return if now() - $reclaimed_at < SILENT_S or any { $_->{ip} eq $self or $_->{flags} =~ /failover_in_progress/ } @views;
    my @idle = grep { $_->{pid} and !$_->{asked_at} } @sentinels or return;
    $reclaimed_at = now();
    ask($idle[ rand @idle ], "FAILOVER $set");
}

# Sentinel skips a replica whose link broke ten down-after periods before its master went down (sentinelSelectSlave),
# even after accept-loss.sh. A change of role resets that time. Without a record, another replica may have newer writes.
sub stand_for_promotion {
    my ($info, @views) = @_;
    return if !$saw_record and any { $_->{'num-slaves'} > 1 } @views;
    my $detached_ms = 1000 * $info->{master_link_down_since_seconds};
    return unless any { $_->{flags} =~ /o_down/ and $detached_ms - $_->{'s-down-time'} > 9 * $_->{'down-after-milliseconds'} } @views;
    command($server, @$_) for ['MULTI'], [qw(REPLICAOF NO ONE)], [ 'REPLICAOF', $info->{master_host}, 6379 ], ['EXEC'];
}

# In a hand-over, the replica leaves before most Sentinels know why. A record would then make that successor step down.
sub is_handing_over { return abs(time - ((stat 'handing-over')[9] // 0)) < PAUSE_S }

# Each of the next three does what one state needs, and returns whether a change is near.
sub lead_alone {
    my ($info, @silent) = @_;
    undef $missed_up_to;
    $alone_since //= now();
    return 1 if now() - $alone_since < OBJECTION_S or is_handing_over();
    my @heard = views_since(max($alone_since, now() - CONFIRMED_S));
    if (now() - $alone_since > CONFIRMED_S and most { is_foreign($_) } @heard) {    # after a switchover, the owner attaches sooner
        step_down();
        return 1;
    }
    reclaim(@heard) if most { is_own($_) } @heard;
    my @views = confirming(@heard);
    record($own, @views) if most { !is_foreign($_) } @heard;
    if (most { is_own($_) } @views) {
        keep_role(1);
        renew($info);
        return 0;
    }
    give_up_lease('no majority has confirmed it in time') if $lease and now() - $renewed_at > LEASE_S;
    # Redis would count a silent replica for up to 2 s more, while its successor may already write.
    command($server, qw(CLIENT KILL TYPE replica)) if @silent and !$lease and !confirming(views_since(now() - LEASE_S));
    my $refuses_writes = !$lease && !($info->{min_slaves_good_slaves} // 1);
    send_writers_away() if $refuses_writes and now() - $alone_since > CONFIRMED_S;
    report('refuses writes: it has no replica, and no majority confirms it') if !$lease and now() - $alone_since > SILENT_S;
    return 1;
}

sub lead_together {
    my ($info, @offsets) = @_;
    $missed_up_to //= $info->{master_repl_offset};
    my @views = grep { says_alone($_) } confirming(views_since(now() - CONFIRMED_S));
    my $has_caught_up = max(@offsets) >= $missed_up_to;
    # A replica that has just attached may fall silent while it loads its copy, or start again. The lease bridges that.
    if ($lease and !$has_caught_up and most { is_own($_) } @views) {
        renew($info);
        return 1;
    }
    ($lease, $alone_since) = ();
    record(TOGETHER, @views) if $has_caught_up;
    report('has a replica') unless @views;
    return scalar @views;
}

sub follow {
    my ($info) = @_;
    ($lease, $alone_since, $missed_up_to) = ();
    my ($master, $is_attached) = ($info->{master_host}, $info->{master_link_status} eq 'up');
    my @views = views_since(now() - SILENT_S);
    return 1 if @views < $majority and now() - $started_at < SILENT_S;    # start.sh has just asked them
    my $is_current = most { !says_alone($_) or is_own($_) } @views;
    $saw_record = !$is_attached && ($saw_record || any { says_alone($_) } @views);
    my ($named) = map { $_->{ip} } sort { $b->{'config-epoch'} <=> $a->{'config-epoch'} } @views;
    my $is_agreed = most { $_->{ip} eq $named } @views;
    # The Sentinels cannot redirect a replica that refuses them.
    if (!$is_current and !$is_attached and $is_agreed and !any { $_ eq $named } $master, $self) {
        keep_role(0);
        command($server, 'REPLICAOF', $named, 6379);
        keep_role(1);
        save_role();
    }
    keep_role($is_current ? 0 : 1);
    # It stepped down, and accept-loss.sh has run since. The Sentinels do not promote the server that they already name.
    if ($is_current and $is_agreed and $named eq $self and $master eq $self) {
        command($server, qw(REPLICAOF NO ONE));
        save_role();
    } elsif ($is_current and !$is_attached) {
        stand_for_promotion($info, @views);
    }
    $master = 'the lone master' if $master eq $self;
    if ($is_current) { report('may be promoted') }
    elsif (!any { says_alone($_) } @views) { report('refuses to be promoted until a majority of the Sentinels answers') }
    elsif (!any { $_->{flags} =~ /s_down/ } @views) { report("refuses to be promoted until it has caught up with $master") }
    else { report("has missed writes and waits for $master, which has them. If that is gone for good, run accept-loss.sh") }
    return $is_current ? !$is_attached : $is_attached && any { says_alone($_) } @views;
}

sub look {
    $server //= connected();
    my $text = command($server, qw(INFO replication));
    my %info = $text =~ /^(\w+):(.*)\r$/mg;
    return follow(\%info) if $info{role} ne 'master';
    keep_role(0) if most { !is_own($_) } views_since(now() - CONFIRMED_S);
    my @replicas = grep { $_->{ip} ne 'lease' and $_->{state} eq 'online' }
        map { +{ /(\w+)=([^,]*)/g } } @info{ grep { /^slave\d+$/ } keys %info };
    my @in_touch = grep { $_->{lag} < 2 } @replicas;    # whole seconds, and a replica reports once a second
    return @in_touch ? lead_together(\%info, map { $_->{offset} } @in_touch) : lead_alone(\%info, @replicas);
}

$| = 1;
$SIG{PIPE} = sub { };
chdir $ENV{DATA} or die "$ENV{DATA}: $!\n";    # the socket's whole path may be too long
my $parent = $$;    # it only restarts its child
while (my $child = fork // die "fork: $!\n") {
    waitpid $child, 0;
    sleep 1;
}
while (getppid == $parent) {
    my $is_urgent = eval { look() };
    if ($@) {
        report($@ =~ s/\n//r) if $@ ne "\n";
        ($server, $refuses, $is_urgent) = (undef, undef, 1);
        give_up_lease('Redis does not answer') if $lease and now() - $renewed_at > LEASE_S;
    }
    ask($_) for @sentinels;
    listen_for($is_urgent ? URGENT_S : CALM_S);
}
hang_up($_) for grep { $_->{pid} } @sentinels;
