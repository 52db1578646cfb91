# A follower gets a restore while its leader is paused. The leader must not find the archive in its socket when it resumes.
cluster: servers 3
pause s1 & restore-snapshot
