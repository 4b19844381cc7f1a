//! Elections of owners, and changes of members, as the log of another shard would bring them about.

use super::*;

impl World {
    /// The pods of `voters` promise a ballot above all, and `pod`, one of them, owns under it, if they are a majority of
    /// those whom the newest of their logs names.
    pub fn elect(&mut self, pod: PodId, voters: &[PodId]) {
        // A new disk has none.
        let logs =
            voters.iter().map(|voter| self.pods[voter].members).filter(|(.., members)| !members.is_empty());
        let Some(newest) = logs.max_by_key(|(ballot, changes, _)| (*ballot, *changes)) else { return };
        let members = newest.2;
        let has_promised = |member| voters.iter().any(|&voter| self.member(voter) == member);
        if !crate::are_quorum(&members, has_promised) || !members.contains(self.member(pod)) {
            return;
        }
        let highest = self.pods.values().map(|pod| pod.promised).max().unwrap_or_default();
        let ballot = highest.next(self.member(pod));
        for voter in voters {
            self.promise(*voter, ballot);
            self.know(*voter, (ballot, newest.1, members));
        }
        self.step(pod, |replica, now, _| {
            replica.own(now, ballot);
            None
        });
    }

    /// The pod's log says who decides.
    fn know(&mut self, pod: PodId, members: (Ballot, usize, Members)) {
        self.pods.get_mut(&pod).expect("a pod of the world").members = members;
        self.surround(pod);
    }

    pub(super) fn surround(&mut self, pod: PodId) {
        let members = *self.members(pod);
        let others: Vec<PodId> = self.ids().into_iter().filter(|id| !members.has_pod(*id)).collect();
        let up = self.up.clone();
        self.step(pod, |replica, now, _| {
            replica.surround(now, &members, &others, |other| up.contains(&(pod, other)));
            None
        });
    }

    /// An owner takes the next step to the members that are wanted, if the last one is chosen.
    pub fn change(&mut self, pod: PodId) {
        let known = self.pods[&pod].members;
        let knows =
            |member: Member| member == self.member(member.pod) && self.pods[&member.pod].members == known;
        if !self.owns(pod) || !crate::are_quorum(&known.2, knows) {
            return;
        }
        let told = self.pods[&pod].told.clone();
        let member = |pod: &PodId| Member { pod: *pod, disk: told.get(pod).copied().unwrap_or_default() };
        let wanted = Members::of(self.wanted.iter().map(member));
        let (leader, may_begin_joint) = (self.member(pod), self.moves_jointly);
        let mut next = None;
        self.step(pod, |replica, now, _| {
            let ready: Vec<Member> = wanted.iter().filter(|member| replica.has_all(now, *member)).collect();
            let (presence, has_caught_up) = (&|_| Presence::KeepsUp, &|member| ready.contains(&member));
            next = Reconfiguration {
                wanted,
                leader,
                presence,
                has_caught_up,
                is_urgent: false,
                may_begin_joint,
            }
            .next(&known.2);
            next.take_if(|next| !replica.is_spread(now, next));
            None
        });
        if let Some(next) = next {
            self.note(|| format!("{pod} has {next} decide"));
            self.know(pod, (known.0, known.1 + 1, next));
        }
    }

    /// A pod accepts what an owner's log says of the members.
    pub fn hear(&mut self, pod: PodId, owner: PodId) {
        let (known, told) = (self.pods[&pod].members, self.pods[&owner].members);
        if self.up.contains(&(owner, pod))
            && self.promised(pod) <= told.0
            && (known.0, known.1) < (told.0, told.1)
        {
            self.promise(pod, told.0);
            self.know(pod, told);
        }
    }
}
